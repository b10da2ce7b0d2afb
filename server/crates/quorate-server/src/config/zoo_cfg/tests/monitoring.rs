//! Tests of the keys for monitoring.

use quorate_zookeeper::AllowedWords;

use super::*;

pub(super) const PROMETHEUS: &str =
    "metricsProvider.className=org.apache.zookeeper.metrics.prometheus.PrometheusMetricsProvider";

#[test]
fn metrics_provider_for_prometheus_has_an_address() {
    let check = |lines: &str, expected: Option<&str>, part: &str| {
        let config = resolve_lines(lines);
        assert_eq!(config.zookeeper.metrics.map(|address| address.to_string()).as_deref(), expected, "{lines}");
        let warnings = config.warnings.join("\n");
        assert!(warnings.contains(part) && warnings.is_empty() == part.is_empty(), "{lines}: {warnings}");
    };
    check("metricsProvider.className=org.apache.zookeeper.metrics.impl.DefaultMetricsProvider", None, "");
    check("metricsProvider.className=com.example.Provider", None, "Java classes");
    assert_eq!(resolve_lines(PROMETHEUS).zookeeper.metrics.map(|address| address.port()), Some(7000));
    let with = |lines: &str| format!("{PROMETHEUS}\nmetricsProvider.exportJvmInfo=true\n{lines}");
    check(&with("metricsProvider.httpHost=127.0.0.1\nmetricsProvider.httpPort=9141"), Some("127.0.0.1:9141"), "");
    check(&with("metricsProvider.httpHost="), Some("127.0.0.1:7000"), "this host");
    check(&with("metricsProvider.httpPort=-1"), None, "no valid address");
}

#[test]
fn unknown_four_letter_words_have_no_effect() {
    let config = resolve_lines("4lw.commands.whitelist=ruok, mntr,status,,*x");
    assert_eq!(config.zookeeper.api.words, AllowedWords::Only(["ruok", "mntr"].map(str::to_owned).into()));
    assert!(config.warnings[0].contains("status, *x"), "{:?}", config.warnings);
}
