//! `PollWhenWoken`: polls a future or a stream only after its own waker was called. The task of a connection wakes for
//! every message, and would otherwise also poll the futures for close, maximum age and shutdown each time.

use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll, Wake, Waker};

use futures_util::Stream;
use futures_util::task::AtomicWaker;

pub struct PollWhenWoken<F> {
    future: F,
    flag: Arc<WakeFlag>,
    waker: Waker,
}

/// Waker of the inner future. Records the wake-up, and wakes the task.
struct WakeFlag {
    is_woken: AtomicBool,
    task: AtomicWaker,
}

impl Wake for WakeFlag {
    fn wake(self: Arc<Self>) {
        self.wake_by_ref();
    }

    fn wake_by_ref(self: &Arc<Self>) {
        self.is_woken.store(true, Ordering::Release);
        self.task.wake();
    }
}

impl<F> PollWhenWoken<F> {
    pub fn new(future: F) -> PollWhenWoken<F> {
        // Set at first: a future must be polled once to register its waker.
        let flag = Arc::new(WakeFlag { is_woken: AtomicBool::new(true), task: AtomicWaker::new() });
        let waker = Waker::from(Arc::clone(&flag));
        PollWhenWoken { future, flag, waker }
    }

    pub fn get_ref(&self) -> &F {
        &self.future
    }

    fn take_wake_up(&self, cx: &Context<'_>) -> bool {
        // Registered before the check, so that a concurrent wake-up is either seen here or wakes the task.
        self.flag.task.register(cx.waker());
        self.flag.is_woken.swap(false, Ordering::AcqRel)
    }
}

impl<F: Future + Unpin> Future for PollWhenWoken<F> {
    type Output = F::Output;

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<F::Output> {
        let this = &mut *self;
        if !this.take_wake_up(cx) {
            return Poll::Pending;
        }
        Pin::new(&mut this.future).poll(&mut Context::from_waker(&this.waker))
    }
}

impl<S: Stream + Unpin> Stream for PollWhenWoken<S> {
    type Item = S::Item;

    fn poll_next(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<S::Item>> {
        let this = &mut *self;
        if !this.take_wake_up(cx) {
            return Poll::Pending;
        }
        let item = std::task::ready!(Pin::new(&mut this.future).poll_next(&mut Context::from_waker(&this.waker)));
        // No waker announces the next item.
        this.flag.is_woken.store(true, Ordering::Relaxed);
        Poll::Ready(item)
    }
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use tokio::sync::oneshot;

    use super::*;

    #[tokio::test]
    async fn polls_inner_future_only_when_woken() {
        let polls = Cell::new(0);
        let (sender, mut receiver) = oneshot::channel();
        let counted = std::future::poll_fn(|cx| {
            polls.set(polls.get() + 1);
            Pin::new(&mut receiver).poll(cx)
        });
        let mut polled = PollWhenWoken::new(counted);
        for _ in 0..10 {
            std::future::poll_fn(|cx| {
                assert!(Pin::new(&mut polled).poll(cx).is_pending());
                Poll::Ready(())
            })
            .await;
        }
        assert_eq!(polls.get(), 1);
        sender.send(7).unwrap();
        assert_eq!(polled.await, Ok(7));
        assert_eq!(polls.get(), 2);
    }

    #[test]
    fn polls_inner_stream_until_it_waits_and_again_when_woken() {
        let polls = Cell::new(0);
        let (sender, mut receiver) = tokio::sync::mpsc::unbounded_channel();
        let mut polled = PollWhenWoken::new(futures_util::stream::poll_fn(|cx| {
            polls.set(polls.get() + 1);
            receiver.poll_recv(cx)
        }));
        let mut next = || Pin::new(&mut polled).poll_next(&mut Context::from_waker(Waker::noop()));
        for round in 1..=2 {
            [1, 2].into_iter().for_each(|item| sender.send(item).unwrap());
            let items = [next(), next(), next(), next()];
            assert_eq!(items, [Poll::Ready(Some(1)), Poll::Ready(Some(2)), Poll::Pending, Poll::Pending]);
            assert_eq!(polls.get(), 3 * round);
        }
    }

    #[tokio::test]
    async fn wakes_the_waiting_task() {
        let (sender, receiver) = oneshot::channel();
        let waiting = tokio::spawn(PollWhenWoken::new(receiver));
        tokio::task::yield_now().await;
        sender.send(7).unwrap();
        assert_eq!(waiting.await.unwrap(), Ok(7));
    }
}
