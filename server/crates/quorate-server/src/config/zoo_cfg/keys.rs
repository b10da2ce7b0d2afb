//! All configuration keys of ZooKeeper, and how Quorate supports each.

use quorate_text::nearest::{find_nearest, suggestion};

use super::{Properties, logins};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum KeySupport {
    /// Translated into a setting.
    Supported,
    /// Quorate behaves as with one of these values. Other values have no effect, for this reason.
    Fixed(&'static [&'static str], &'static str),
    /// Quorate behaves as with any value but this one, which has no effect.
    AnyExcept(&'static str, &'static str),
    /// Quorate behaves as with one of these values. Other values are rejected, because ignoring them would be unsafe.
    Only(&'static [&'static str], &'static str),
    /// An internal of ZooKeeper, without effect.
    Internal,
    /// About Java and its log. ZooKeeper's scripts and guides set these keys, so they cause no warning.
    Java,
}

use KeySupport::{AnyExcept, Fixed, Internal, Java, Only, Supported};

/// No value is supported.
const NONE: &[&str] = &[];
const NO: &[&str] = &["false", "no"];
const YES: &[&str] = &["true", "yes"];
const PROVIDERS: &[&str] = &[
    "org.apache.zookeeper.server.auth.DigestAuthenticationProvider",
    "org.apache.zookeeper.server.auth.IPAuthenticationProvider",
    "org.apache.zookeeper.server.auth.SASLAuthenticationProvider",
    "org.apache.zookeeper.server.auth.X509AuthenticationProvider",
];

const BOUNDED: &str = "the memory of pending requests is limited instead";
const CLASSES: &str = "Quorate cannot load Java classes";
const HAS_BACKUPS: &str =
    "backups cannot be disabled. Instead, the HTTP API listens on loopback only, unless `quorate.http` is set";
const OWN_PURGE: &str = "old snapshots and logs are always removed";
const OWN_SESSIONS: &str = "all sessions are global";
const PROTOCOLS: &str = "TLS 1.2 and 1.3 are supported, with safe ciphers only";
const REVOCATION: &str = "revocation is not checked: revoked certificates would be accepted";
const SAFE: &str = "every write is on disk before it is acknowledged";

/// Flags that ZooKeeper parses with `Boolean.parseBoolean`, for which `yes` is false. Here, it is true.
const JAVA_FLAGS: &[&str] = &[
    "datadir.autocreate",
    "readonlymode.enabled",
    "extendedTypesEnabled",
    "enforceQuota",
    "audit.enable",
    "DigestAuthenticationProvider.enabled",
    "admin.enableServer",
    "admin.snapshot.enabled",
    "admin.restore.enabled",
];

/// Keys for which an empty value has a meaning. For other keys, it counts as unset.
const KEYS_WITH_EMPTY_VALUE: &[&str] = &[
    "clientPortAddress",
    "secureClientPortAddress",
    "admin.serverAddress",
    "metricsProvider.httpHost",
    "datadir.autocreate",
    "dynamicConfigFile",
    "sslQuorum",
    "4lw.commands.whitelist",
    "ssl.clientAuth",
    "ssl.authProvider",
    "DigestAuthenticationProvider.enabled",
    "DigestAuthenticationProvider.superDigest",
    "sessionRequireClientSASLAuth",
    "enforce.auth.enabled",
    "extendedTypesEnabled",
];

/// Keys of `zoo.cfg`, which are also Java properties with the prefix `zookeeper.`, and keys that are only Java
/// properties.
const KEYS: &[(&str, KeySupport)] = &[
    // Data.
    ("dataDir", Supported),
    ("dataLogDir", Supported),
    ("datadir.autocreate", Supported),
    ("db.autocreate", Fixed(NO, "an ensemble starts with an empty tree only if all servers have empty disks")),
    ("snapCount", Supported),
    ("snapSizeLimitInKb", Supported),
    ("txnLogSizeLimitInKb", Supported),
    ("autopurge.snapRetainCount", Fixed(&["3"], OWN_PURGE)),
    ("autopurge.purgeInterval", AnyExcept("0", OWN_PURGE)),
    ("preAllocSize", Internal),
    ("commitLogCount", Fixed(&["500"], "`quorate.history_bytes` limits the history")),
    ("snapshotSizeFactor", Internal),
    ("forceSync", Fixed(YES, SAFE)),
    ("fsync.warningthresholdms", Fixed(&["1000"], "`quorate.slow_request_ms` is the threshold for slow requests")),
    ("snapshot.compression.method", Internal),
    ("snapshot.trust.empty", Fixed(NO, "only `quorate import-zookeeper` reads ZooKeeper's files")),
    ("serializeLastProcessedZxid.enabled", Internal),
    ("digest.enabled", Fixed(YES, "digests of the state are always compared")),
    ("closeSessionTxn.enabled", Internal),
    ("flushDelay", Fixed(&["0"], "concurrent writes are synced together without a delay")),
    ("maxWriteQueuePollTime", Internal),
    ("multiRead.maxOps", Fixed(NONE, "the limits of a multi apply")),
    ("multiRead.maxResponseBytes", Fixed(NONE, "the limits of a multi apply")),
    ("hostProvider.dnsSrvRefreshIntervalSeconds", Internal),
    ("shuffleDnsResponse", Internal),
    ("maxBatchSize", Internal),
    ("forceSnapshotSync", Fixed(NO, "the leader chooses between a snapshot and the missing txns")),
    // Time.
    ("tickTime", Supported),
    ("initLimit", Supported),
    ("syncLimit", Supported),
    ("connectToLearnerMasterLimit", Internal),
    ("minSessionTimeout", Supported),
    ("maxSessionTimeout", Supported),
    // Clients.
    ("clientPort", Supported),
    ("clientPortAddress", Supported),
    ("secureClientPort", Supported),
    ("secureClientPortAddress", Supported),
    ("maxClientCnxns", Supported),
    ("maxCnxns", Supported),
    ("clientPortListenBacklog", Internal),
    ("clientTcpKeepAlive", Internal),
    ("nio.sessionlessCnxnTimeout", Fixed(&["10000"], "a client always has 10 s to ask for a session")),
    ("4lw.commands.whitelist", Supported),
    ("readonlymode.enabled", Supported),
    ("jute.maxbuffer", Supported),
    ("jute.maxbuffer.extrasize", Internal),
    ("localSessionsEnabled", Fixed(NO, OWN_SESSIONS)),
    ("localSessionsUpgradingEnabled", Fixed(NONE, OWN_SESSIONS)),
    ("serverCnxnFactory", Java),
    ("extendedTypesEnabled", Supported),
    ("emulate353TTLNodes", Internal),
    ("enforceQuota", Supported),
    ("znode.container.checkIntervalMs", Supported),
    ("znode.container.maxPerMinute", Internal),
    ("znode.container.maxNeverUsedIntervalMs", Fixed(&["0"], "a container that never had a child is kept")),
    // Throttling.
    ("globalOutstandingLimit", Internal),
    ("request_throttle_max_requests", Fixed(&["0"], BOUNDED)),
    ("requestThrottleLimit", Fixed(&["0"], BOUNDED)),
    ("request_throttle_stall_time", Internal),
    ("request_throttle_drop_stale", Internal),
    ("request_stale_latency_check", Internal),
    ("request_stale_connection_check", Internal),
    ("request_throttler.shutdownTimeout", Internal),
    ("throttled_op_wait_time", Fixed(&["0"], BOUNDED)),
    ("largeRequestMaxBytes", Internal),
    ("largeRequestThreshold", Fixed(&["-1"], BOUNDED)),
    ("connection_throttle_tokens", Fixed(&["0"], "new connections are not throttled")),
    ("connection_throttle_fill_time", Internal),
    ("connection_throttle_fill_count", Internal),
    ("connection_throttle_freeze_time", Internal),
    ("connection_throttle_drop_increase", Internal),
    ("connection_throttle_drop_decrease", Internal),
    ("connection_throttle_decrease_ratio", Internal),
    ("connection_throttle_weight_enabled", Internal),
    ("connection_throttle_global_session_weight", Internal),
    ("connection_throttle_renew_session_weight", Internal),
    ("connection_throttle_local_session_weight", Internal),
    ("requestThrottleStallTime", Internal),
    ("requestThrottleDropStale", Internal),
    ("requestStaleLatencyCheck", Internal),
    ("requestStaleConnectionCheck", Internal),
    ("throttledOpWaitTime", Fixed(&["0"], BOUNDED)),
    ("connectionMaxTokens", Fixed(&["0"], "new connections are not throttled")),
    ("connectionTokenFillTime", Internal),
    ("connectionTokenFillCount", Internal),
    ("connectionFreezeTime", Internal),
    ("connectionDropIncrease", Internal),
    ("connectionDropDecrease", Internal),
    ("connectionDecreaseRatio", Internal),
    ("maxResponseCacheSize", Internal),
    ("maxGetChildrenResponseCacheSize", Internal),
    // Authentication and authorization.
    ("skipACL", Supported),
    ("enableEagerACLCheck", Internal),
    ("DigestAuthenticationProvider.enabled", Supported),
    (
        "DigestAuthenticationProvider.digestAlg",
        Only(&["SHA1", "SHA-1"], "ACLs with other digests would match no client"),
    ),
    ("DigestAuthenticationProvider.superDigest", Supported),
    ("X509AuthenticationProvider.superUser", Fixed(NONE, "`quorate.auth` can give a certificate the scope `super`")),
    ("superUser", Supported),
    ("IPAuthenticationProvider.usexforwardedfor", Fixed(NO, "a client's address is that of its connection")),
    ("authProvider", Fixed(PROVIDERS, CLASSES)),
    ("ensembleAuthName", Fixed(NONE, "the scheme `ensemble` is not supported")),
    ("sessionRequireClientSASLAuth", Supported),
    ("enforce.auth.enabled", Supported),
    ("enforce.auth.schemes", Supported),
    ("allowSaslFailedClients", Fixed(NO, "a failed login closes the connection")),
    ("letAnySaslUserDoX", Fixed(NONE, "ACLs name each user")),
    ("SASLAuthenticationProvider.superPassword", Supported),
    ("requireKerberosConfig", Internal),
    ("kerberos.removeHostFromPrincipal", Supported),
    ("kerberos.removeRealmFromPrincipal", Supported),
    ("kerberos.canonicalizeHostNames", Internal),
    ("kerberos.minReLoginTimeMs", Java),
    ("kerberos.shutdownTimeoutMs", Java),
    ("jaasLoginRenew", Java),
    ("kinit", Java),
    (logins::JAAS, Supported),
    (logins::REALM, Supported),
    ("sasl.serverconfig", Supported),
    ("sasl", Internal),
    ("security.auth_to_local", Supported),
    ("server.principal", Internal),
    ("server.realm", Internal),
    ("audit.enable", Supported),
    ("audit.impl.class", Fixed(NONE, CLASSES)),
    // TLS with clients.
    ("ssl.keyStore.location", Supported),
    ("ssl.keyStore.password", Supported),
    ("ssl.keyStore.passwordPath", Supported),
    ("ssl.keyStore.type", Supported),
    ("ssl.trustStore.location", Supported),
    ("ssl.trustStore.password", Supported),
    ("ssl.trustStore.passwordPath", Supported),
    ("ssl.trustStore.type", Supported),
    ("ssl.server.trustStore.location", Supported),
    ("ssl.server.trustStore.password", Supported),
    ("ssl.server.trustStore.passwordPath", Supported),
    ("ssl.server.trustStore.type", Supported),
    ("ssl.client.keyStore", Internal),
    ("ssl.clientAuth", Supported),
    ("ssl.protocol", Fixed(&["TLSv1.2", "TLSv1.3", "TLS"], PROTOCOLS)),
    ("ssl.enabledProtocols", Fixed(&["TLSv1.2", "TLSv1.3", "TLSv1.2,TLSv1.3", "TLSv1.3,TLSv1.2"], PROTOCOLS)),
    ("ssl.ciphersuites", Fixed(NONE, PROTOCOLS)),
    ("ssl.hostnameVerification", Internal),
    ("ssl.clientHostnameVerification", Only(NO, "the host names in client certificates are not verified")),
    ("ssl.allowReverseDnsLookup", Internal),
    ("ssl.crl", Only(NO, REVOCATION)),
    ("ssl.ocsp", Only(NO, REVOCATION)),
    ("ssl.context.supplier.class", Only(NONE, CLASSES)),
    ("ssl.authProvider", Supported),
    ("ssl.handshakeDetectionTimeoutMillis", Internal),
    ("ssl.sslProvider", Internal),
    ("client.portUnification", Fixed(NO, "only secureClientPort accepts TLS")),
    ("client.certReload", Fixed(YES, "changed certificates are always reloaded")),
    ("netty.server.outstandingHandshake.limit", Internal),
    ("netty.server.earlyDropSecureConnectionHandshakes", Internal),
    ("fips-mode", Internal),
    // TLS between servers.
    ("sslQuorum", Supported),
    ("ssl.quorum.keyStore.location", Supported),
    ("ssl.quorum.keyStore.password", Supported),
    ("ssl.quorum.keyStore.passwordPath", Supported),
    ("ssl.quorum.keyStore.type", Supported),
    ("ssl.quorum.trustStore.location", Supported),
    ("ssl.quorum.trustStore.password", Supported),
    ("ssl.quorum.trustStore.passwordPath", Supported),
    ("ssl.quorum.trustStore.type", Supported),
    ("ssl.quorum.server.trustStore.location", Supported),
    ("ssl.quorum.server.trustStore.password", Supported),
    ("ssl.quorum.server.trustStore.passwordPath", Supported),
    ("ssl.quorum.server.trustStore.type", Supported),
    ("ssl.quorum.client.keyStore", Only(NONE, "a server has one certificate, in ssl.quorum.keyStore.location")),
    ("ssl.quorum.sslProvider", Internal),
    ("ssl.quorum.hostnameVerification", Supported),
    ("ssl.quorum.clientAuth", Fixed(&["need"], "servers always verify each other's certificates")),
    ("ssl.quorum.protocol", Internal),
    ("ssl.quorum.enabledProtocols", Internal),
    ("ssl.quorum.ciphersuites", Internal),
    ("ssl.quorum.clientHostnameVerification", Supported),
    ("ssl.quorum.allowReverseDnsLookup", Internal),
    ("ssl.quorum.crl", Only(NO, REVOCATION)),
    ("ssl.quorum.ocsp", Only(NO, REVOCATION)),
    ("ssl.quorum.context.supplier.class", Only(NONE, CLASSES)),
    ("ssl.quorum.handshakeDetectionTimeoutMillis", Internal),
    ("portUnification", Fixed(NO, "a port between servers is either plain or TLS: restart all servers together")),
    ("sslQuorumReloadCertFiles", Fixed(YES, "changed certificates are always reloaded")),
    ("quorum.auth.enableSasl", Only(NO, "servers authenticate with certificates: use sslQuorum")),
    ("quorum.auth.learnerRequireSasl", Only(NO, "servers authenticate with certificates: use sslQuorum")),
    ("quorum.auth.serverRequireSasl", Only(NO, "servers authenticate with certificates: use sslQuorum")),
    ("quorum.auth.kerberos.servicePrincipal", Internal),
    ("quorum.auth.learner.saslLoginContext", Internal),
    ("quorum.auth.server.saslLoginContext", Internal),
    ("quorum.cnxn.threads.size", Internal),
    // The ensemble.
    ("server", Supported),
    ("group", Supported),
    ("weight", Supported),
    ("dynamicConfigFile", Supported),
    ("standaloneEnabled", Supported),
    ("reconfigEnabled", Supported),
    ("quorumListenOnAllIPs", Supported),
    ("peerType", Fixed(&["participant", "observer"], "the `server.N` line sets the role")),
    ("electionAlg", Fixed(&["3"], "there is one election algorithm")),
    ("electionPortBindRetry", Supported),
    ("leaderServes", Fixed(YES, "the leader always serves clients")),
    ("observerMasterPort", Fixed(NONE, "observers always follow the leader")),
    ("observerMaster.sizeLimit", Internal),
    ("syncEnabled", Fixed(YES, "observers always write to disk")),
    ("observer.syncEnabled", Fixed(YES, "observers always write to disk")),
    ("observer.reconnectDelayMs", Internal),
    ("observer.election.DelayMs", Internal),
    ("multiAddress.enabled", Fixed(NO, "only the first address of a server is used")),
    ("multiAddress.reachabilityCheckEnabled", Internal),
    ("multiAddress.reachabilityCheckTimeoutMs", Internal),
    ("oraclePath", Fixed(NONE, "two servers need each other for a quorum: add a third voter")),
    ("cnxTimeout", Internal),
    ("quorumCnxnTimeoutMs", Internal),
    ("tcpKeepAlive", Internal),
    ("maxTimeToWaitForEpoch", Internal),
    ("fastleader", Internal),
    ("leader", Internal),
    ("learner", Internal),
    ("follower", Internal),
    ("leaderConnectDelayDuringRetryMs", Internal),
    ("forward_learner_requests_to_commit_processor_disabled", Internal),
    // Administration.
    (
        "admin.enableServer",
        Fixed(
            YES,
            "the HTTP API cannot be disabled. Instead, it listens on loopback only, unless `quorate.http` is set",
        ),
    ),
    ("admin.serverPort", Supported),
    ("admin.serverAddress", Supported),
    ("admin.commandURL", Fixed(&["/commands"], "commands are at /commands")),
    ("admin.idleTimeout", Internal),
    ("admin.httpVersion", Internal),
    ("admin.portUnification", Fixed(NO, "the HTTP API uses TLS if `quorate.tls_cert` is set")),
    ("admin.forceHttps", Fixed(NO, "the HTTP API uses TLS if `quorate.tls_cert` is set; otherwise, it is on loopback")),
    (
        "admin.needClientAuth",
        Fixed(NO, "the HTTP API verifies clients if `quorate.tls_client_ca` is set; otherwise, it is on loopback"),
    ),
    ("admin.snapshot.enabled", Fixed(YES, HAS_BACKUPS)),
    ("admin.restore.enabled", Fixed(YES, HAS_BACKUPS)),
    ("admin.rateLimiterIntervalInMS", Internal),
    ("metricsProvider.className", Supported),
    ("metricsProvider.httpHost", Supported),
    ("metricsProvider.httpPort", Supported),
    ("metricsProvider.httpsPort", Fixed(&["-1"], "metrics with ZooKeeper's names are served without TLS")),
    ("metricsProvider.exportJvmInfo", Java),
    ("metricsProvider", Internal),
    ("pathStats", Fixed(NONE, "there are no metrics by path")),
    ("messageTracker", Internal),
    ("jmx", Java),
    ("jvm", Java),
    ("log", Java),
    ("root.logger", Java),
    ("console.threshold", Java),
    ("tracelog", Java),
    // Threads and buffers.
    ("nio", Internal),
    ("netty.advancedFlowControl.enabled", Internal),
    ("advancedFlowControlEnabled", Internal),
    ("maxConcurrentSnapSyncs", Internal),
    ("maxConcurrentDiffSyncs", Internal),
    ("commitProcessor", Internal),
    ("intBufferStartingSizeBytes", Internal),
    ("watchManagerName", Internal),
    ("watcherCleanThreadsNum", Internal),
    ("watcherCleanThreshold", Internal),
    ("watcherCleanIntervalInSeconds", Internal),
    ("maxInProcessingDeadWatchers", Internal),
    ("bitHashCacheSize", Internal),
];

/// Returns how a key is supported; `None` for an unknown key. A key such as `server.1` or `log.dir` is supported like
/// its prefix, `server` or `log`.
pub(super) fn support_of(key: &str) -> Option<KeySupport> {
    let mut family = key;
    loop {
        if let Some((_, support)) = KEYS.iter().find(|(known, _)| *known == family) {
            return Some(*support);
        }
        family = family.rsplit_once('.')?.0;
    }
}

/// Returns warnings about keys and values that have no effect.
///
/// # Errors
/// Lists the keys whose values cannot be ignored safely.
pub(super) fn warnings(properties: &Properties) -> Result<Vec<String>, String> {
    let mut warnings = Vec::new();
    let mut rejected = Vec::new();
    let mut internal = Vec::new();
    for (key, value) in properties {
        // Java parses an empty flag as false.
        let is_one_of = |values: &[&str]| {
            values.iter().any(|known| known.eq_ignore_ascii_case(value)) || value.is_empty() && values == NO
        };
        match support_of(key) {
            _ if JAVA_FLAGS.contains(&key.as_str()) && value.eq_ignore_ascii_case("yes") => {
                warnings.push(format!("{key}={value} counts as true, unlike in ZooKeeper: use true or false"));
            }
            Some(Supported) if value.is_empty() && !KEYS_WITH_EMPTY_VALUE.contains(&key.as_str()) => {
                warnings.push(format!("{key} is empty and counts as unset"));
            }
            Some(Supported | Java) => {}
            Some(Internal) => internal.push(key.as_str()),
            Some(Fixed(values, _) | Only(values, _)) if is_one_of(values) => {}
            Some(AnyExcept(excluded, _)) if value != excluded => {}
            Some(Fixed(_, reason) | AnyExcept(_, reason)) => {
                warnings.push(format!("{key}={value} is not supported: {reason}"))
            }
            Some(Only(values, reason)) => rejected.push(match values.first() {
                Some(valid) => format!("{key} cannot be {value:?}, only {valid:?}: {reason}"),
                None => format!("{key} cannot be set: {reason}"),
            }),
            None => {
                let nearest = find_nearest(key, KEYS.iter().map(|(known, _)| *known));
                // Such a key may be meant to keep somebody out.
                if key.starts_with("ssl.") {
                    rejected.push(format!(
                        "unknown key {key} concerns TLS, so it cannot be ignored{}",
                        suggestion(nearest)
                    ));
                } else {
                    warnings.push(format!("unknown key {key} has no effect{}", suggestion(nearest)));
                }
            }
        }
    }
    if !internal.is_empty() {
        let internal = internal.join(", ");
        warnings.push(format!("internals of ZooKeeper, without effect: {internal}"));
    }
    if rejected.is_empty() { Ok(warnings) } else { Err(rejected.join("; ")) }
}

#[cfg(test)]
pub(super) fn supported_keys() -> impl Iterator<Item = &'static str> {
    KEYS.iter().filter(|(_, support)| *support == Supported).map(|(key, _)| *key)
}
