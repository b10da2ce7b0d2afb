//! ZooKeeper's `initLimit` and `syncLimit`, for the response to `conf`.

use quorate_zookeeper::TickLimits;

use super::Settings;

/// Default tick without a `zoo.cfg`, in milliseconds: the value in ZooKeeper's sample configuration.
pub(super) const TICK_MS: u32 = 2_000;

/// Returns the limits in the `zoo.cfg`, or else those of this server, rounded up.
pub(super) fn tick_limits(settings: &Settings, init_limit_ms: u64, sync_limit_ms: u64) -> TickLimits {
    let tick_ms = settings.zookeeper.zookeeper_tick_ms.unwrap_or(TICK_MS).max(1).into();
    let [init, sync] = settings.zoo_cfg.tick_limits;
    TickLimits {
        init: init.unwrap_or_else(|| init_limit_ms.div_ceil(tick_ms)),
        sync: sync.unwrap_or_else(|| sync_limit_ms.div_ceil(tick_ms)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn limits_are_those_of_the_zoo_cfg_or_follow_from_the_settings() {
        let mut settings = Settings::default();
        assert_eq!(tick_limits(&settings, 10_000, 500), TickLimits { init: 5, sync: 1 });
        settings.zookeeper.zookeeper_tick_ms = Some(100);
        assert_eq!(tick_limits(&settings, 10_000, 500), TickLimits { init: 100, sync: 5 });
        settings.zoo_cfg.tick_limits = [Some(10), Some(2)];
        assert_eq!(tick_limits(&settings, 10_000, 500), TickLimits { init: 10, sync: 2 });
    }
}
