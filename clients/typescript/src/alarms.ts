// Alarms: the time limits of all calls of a client, on one timer. Most calls end long before their limit, so they only
// enter and leave a heap.

import { TIMER_MAX_MS } from "./abort.js";

export interface Alarm {
  /** Time of `performance.now()` at which the alarm rings. Only {@link Alarms} changes it. */
  ringsAt: number;
  /** Position in the heap; -1 while the alarm is not set. Only {@link Alarms} changes it. */
  position: number;
  ring(now: number): void;
  /** Called when the client is closed. Has to clear the alarm. */
  abort(reason: unknown): void;
}

export class Alarms {
  /** A binary heap with the earliest alarm first. */
  readonly #heap: Alarm[] = [];
  /** Keeps the process running while an alarm is set. In browsers it is a number, without `ref` and `unref`. */
  #timer?: ReturnType<typeof setTimeout>;
  /** Time at which the timer expires: not after the earliest alarm, but often before it. */
  #expiresAt = Infinity;

  /** Sets an alarm, or moves it. */
  set(alarm: Alarm, time: number): void {
    alarm.ringsAt = time;
    if (alarm.position < 0) this.#place(alarm, this.#heap.length);
    this.#settle(alarm);
    if (!this.#timer || time < this.#expiresAt) this.#restartTimer();
    else if (this.#heap.length === 1) this.#timer.ref?.();
  }

  clear(alarm: Alarm): void {
    if (alarm.position < 0) return;
    const last = this.#heap.pop()!;
    if (last !== alarm) {
      this.#place(last, alarm.position);
      this.#settle(last);
    }
    alarm.position = -1;
    if (this.#heap.length === 0) this.#timer?.unref?.();
  }

  /** Aborts all alarms. */
  close(reason: unknown): void {
    while (this.#heap.length > 0) this.#heap.at(-1)!.abort(reason);
    this.#restartTimer();
  }

  #restartTimer(): void {
    clearTimeout(this.#timer);
    this.#timer = undefined;
    const earliest = this.#heap[0];
    if (!earliest) return;
    this.#expiresAt = earliest.ringsAt;
    const waitMs = Math.ceil(Math.max(earliest.ringsAt - performance.now(), 0));
    this.#timer = setTimeout(() => this.#onExpiry(), Math.min(waitMs, TIMER_MAX_MS));
  }

  #onExpiry(): void {
    const now = performance.now();
    for (let due = this.#heap[0]; due && due.ringsAt <= now; due = this.#heap[0]) {
      this.clear(due);
      due.ring(now);
    }
    this.#restartTimer();
  }

  /** Moves an alarm up or down the heap to where it belongs. */
  #settle(alarm: Alarm): void {
    const heap = this.#heap;
    while (alarm.position > 0) {
      const parent = heap[(alarm.position - 1) >> 1]!;
      if (parent.ringsAt <= alarm.ringsAt) break;
      this.#swap(alarm, parent);
    }
    for (let left = 2 * alarm.position + 1; left < heap.length; left = 2 * alarm.position + 1) {
      const isRightEarlier = left + 1 < heap.length && heap[left + 1]!.ringsAt < heap[left]!.ringsAt;
      const child = heap[isRightEarlier ? left + 1 : left]!;
      if (child.ringsAt >= alarm.ringsAt) break;
      this.#swap(alarm, child);
    }
  }

  #swap(alarm: Alarm, other: Alarm): void {
    const { position } = alarm;
    this.#place(alarm, other.position);
    this.#place(other, position);
  }

  #place(alarm: Alarm, position: number): void {
    this.#heap[position] = alarm;
    alarm.position = position;
  }
}
