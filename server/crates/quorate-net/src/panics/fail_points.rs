//! Fail points: places at which the tests of real processes can make a server panic.
//!
//! They exist only in debug builds, and work only if the environment has `QUORATE_TEST_FAIL_POINTS`.

use std::sync::LazyLock;

static IS_ENABLED: LazyLock<bool> = LazyLock::new(|| std::env::var_os("QUORATE_TEST_FAIL_POINTS").is_some());

/// # Panics
/// If fail points are enabled, and `input` begins with `name`.
#[inline]
#[track_caller]
pub fn fail_point(name: &str, input: impl AsRef<[u8]>) {
    if cfg!(debug_assertions) && *IS_ENABLED {
        assert!(!input.as_ref().starts_with(name.as_bytes()), "fail point {name}");
    }
}
