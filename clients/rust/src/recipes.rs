//! Recipes: locks, elections, queues, caches and other tools, built from znodes, sessions and watches.
//!
//! The recipes follow Curator and kazoo. Locks, elections and semaphores also use the same znode names, so that clients
//! of these libraries can take part in them: the documentation of each recipe names the counterpart. All recipes have
//! in common:
//!
//! - Locks, permits and leadership belong to a [`crate::Session`] and end with it. A recipe does not keep its session
//!   open: dropping the session releases everything.
//! - Every future can be dropped at any await. Its znodes in queues for locks are then deleted in the background, even
//!   if the reply to their creation was still missing.
//! - Without a connection, recipes wait. When the session is lost, waiting ends with an error, and held locks are lost:
//!   see [`Guard::lost`]. A holder may notice this too late, so send the [`Fence::token`] with each change to a
//!   resource outside of the ensemble.
//! - Recipes continue when a server or the leader fails.
//! - Each waiting client watches one znode where possible, so that a change does not wake all of them.

mod atomic;
#[cfg(feature = "balance")]
mod balanced_channel;
mod barrier;
mod cache;
mod candidate;
mod changes;
mod configuration;
mod discovery;
mod double_barrier;
mod fence;
mod guard;
mod leader_elector;
mod leader_latch;
mod lock;
mod locking_queue;
mod membership;
mod names;
mod partitioner;
mod paths;
mod persistent_ephemeral;
mod queue;
mod reentrant_lock;
mod retry;
mod rw_lock;
mod semaphore;
mod task;
#[cfg(test)]
mod tests;
mod value;
mod wait_queue;
mod znodes;

pub use self::atomic::{Atomic, Counter, Versioned};
#[cfg(feature = "balance")]
pub use self::balanced_channel::BalancedChannel;
pub use self::barrier::Barrier;
pub use self::cache::{Cache, CacheState, CachedChildren, CachedNode, CachedTree, CachedZnode};
pub use self::candidate::Candidate;
pub use self::configuration::{Configuration, Setting};
pub use self::discovery::{Instances, Services};
pub use self::double_barrier::{DoubleBarrier, Inside};
pub use self::fence::Fence;
pub use self::guard::Guard;
pub use self::leader_elector::LeaderElector;
pub use self::leader_latch::{LeaderLatch, Leadership};
pub use self::lock::Lock;
pub use self::locking_queue::{LockingQueue, Taken};
pub use self::membership::Membership;
pub use self::partitioner::Partitioner;
pub use self::persistent_ephemeral::{PersistentEphemeral, Presence};
pub use self::queue::Queue;
pub use self::reentrant_lock::{ReentrantLock, SharedGuard};
pub use self::rw_lock::RwLock;
pub use self::semaphore::Semaphore;
pub use self::value::Value;
pub use self::wait_queue::Standing;
