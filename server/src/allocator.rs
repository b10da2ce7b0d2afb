//! The allocator, and the thread that keeps its spare memory within the limit of the process.
//!
//! The allocator keeps freed memory for a second, because fresh memory from the system costs several times as much.
//! Large values pass through a server at hundreds of MiB in that time, and leave gaps of all sizes. [`PROCESS`] counts
//! only what is in use, so these gaps alone can take a full server beyond its limit.

use std::time::Duration;
use std::{io, thread};

use quorate_net::memory::PROCESS;
use quorate_runtime::telemetry::process::resident_bytes;

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// More than a process grows in a millisecond: the system has to clear each new page.
const GROWTH_PER_MS: u64 = 2 << 20;

/// Once the resident memory is within this margin of the limit, freed memory goes back to the kernel at once. The
/// margin is an absolute size, because the gaps between allocations depend on the traffic, not on the size of the tree.
const MARGIN_BYTES: u64 = 128 << 20;

/// Limits of the time between two looks at the resident memory.
const PAUSE_MS_MIN: u64 = 10;
const PAUSE_MS_MAX: u64 = 1_000;

/// Where the system uses transparent huge pages unasked, one byte in use keeps 2 MiB resident. Children inherit this
/// choice, so client commands do not make it.
pub(crate) fn refuse_huge_pages() {
    #[cfg(target_os = "linux")]
    if let Err(error) = rustix::thread::disable_transparent_huge_pages(true) {
        tracing::info!(%error, "cannot turn off transparent huge pages: with them, the process may exceed its memory");
    }
}

/// Starts the thread, unless the system does not tell the resident memory.
pub(crate) fn start_trimming() -> io::Result<()> {
    if resident_bytes().is_none() {
        return Ok(());
    }
    let trim = || {
        let mut resident = 0;
        loop {
            resident = resident_bytes().unwrap_or(resident);
            let limit = Some(PROCESS.limit() as u64).filter(|limit| *limit > 0).unwrap_or(u64::MAX);
            let margin = MARGIN_BYTES.clamp(limit / 8, limit / 2);
            let room = (limit - margin).saturating_sub(resident);
            if room == 0 {
                return_freed_memory();
            }
            thread::sleep(Duration::from_millis((room / GROWTH_PER_MS).clamp(PAUSE_MS_MIN, PAUSE_MS_MAX)));
        }
    };
    thread::Builder::new().name("allocator".to_owned()).spawn(trim).map(drop)
}

#[expect(unsafe_code, reason = "the allocator's crate has no safe wrapper for this call")]
fn return_freed_memory() {
    // SAFETY: the function has no preconditions, and any thread may call it.
    unsafe { libmimalloc_sys::mi_collect(true) }
}
