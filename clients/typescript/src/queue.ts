// Queue: items in the order of their arrival, each of which can leave early. All operations take constant time.

/** The place of an item in a queue. */
export interface Place<T> {
  readonly item: T;
  previous: Place<T> | undefined;
  next: Place<T> | undefined;
}

export class Queue<T> {
  #first: Place<T> | undefined;
  #last: Place<T> | undefined;

  /** The oldest item; undefined if the queue is empty. */
  get first(): T | undefined {
    return this.#first?.item;
  }

  push(item: T): Place<T> {
    const place = { item, previous: this.#last, next: undefined };
    if (this.#last) this.#last.next = place;
    else this.#first = place;
    return (this.#last = place);
  }

  /** Removes the oldest item, and returns it. */
  shift(): T | undefined {
    const first = this.#first;
    if (first) this.remove(first);
    return first?.item;
  }

  /** Removes an item, unless it has left the queue already. */
  remove(place: Place<T>): void {
    const { previous, next } = place;
    if (!previous && place !== this.#first) return;
    if (previous) previous.next = next;
    else this.#first = next;
    if (next) next.previous = previous;
    else this.#last = previous;
    place.previous = place.next = undefined;
  }
}
