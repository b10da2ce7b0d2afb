//! `Expiry`: expiry of the certificates in use, for monitoring.

use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};

use parking_lot::Mutex;
use prometheus_client::collector::Collector;
use prometheus_client::encoding::{DescriptorEncoder, EncodeMetric};
use prometheus_client::metrics::gauge::ConstGauge;
use rustls::pki_types::CertificateDer;
use x509_cert::Certificate;
use x509_cert::der::Decode;

/// Expiry of a listener's certificate, in seconds since the Unix epoch; 0 if unknown. Clones share their state.
#[derive(Clone, Debug, Default)]
pub struct Expiry(Arc<AtomicI64>);

impl Expiry {
    /// Sets the earliest expiry in the certificate chain that is now in use.
    pub fn set_chain(&self, chain: &[CertificateDer<'_>]) {
        // Certificates that cannot be parsed are ignored here; rustls has checked them.
        let certificates = chain.iter().filter_map(|certificate| Certificate::from_der(certificate).ok());
        let ends =
            certificates.map(|certificate| certificate.tbs_certificate().validity().not_after.to_unix_duration());
        let earliest = ends.min().map_or(0, |end| i64::try_from(end.as_secs()).unwrap_or(i64::MAX));
        self.0.store(earliest, Ordering::Relaxed);
    }
}

/// Prometheus collector for the expiry of several certificates. Clones share their state.
#[derive(Clone, Debug, Default)]
pub struct Expiries(Arc<Mutex<Vec<(&'static str, Expiry)>>>);

impl Expiries {
    /// Adds the certificate of a listener.
    pub fn add(&self, api: &'static str, expiry: Expiry) {
        self.0.lock().push((api, expiry));
    }

    /// The listeners whose expiry is known, with that expiry in seconds since the Unix epoch.
    pub fn known(&self) -> Vec<(&'static str, u64)> {
        let seconds = |expiry: &Expiry| expiry.0.load(Ordering::Relaxed).unsigned_abs();
        self.0.lock().iter().map(|(api, expiry)| (*api, seconds(expiry))).filter(|(_, seconds)| *seconds > 0).collect()
    }
}

impl Collector for Expiries {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> fmt::Result {
        let (name, help) = (
            "certificate_expiry_timestamp_seconds",
            "Expiry of a listener's certificate, in seconds since the Unix epoch",
        );
        let certificates = self.0.lock();
        if certificates.is_empty() {
            return Ok(());
        }
        let gauge = |expiry: &Expiry| ConstGauge::new(expiry.0.load(Ordering::Relaxed));
        let mut family = encoder.encode_descriptor(name, help, None, gauge(&Expiry::default()).metric_type())?;
        // Alert rules use the label `door` for the name of the API.
        certificates.iter().try_for_each(|(api, expiry)| gauge(expiry).encode(family.encode_family(&[("door", *api)])?))
    }
}

#[cfg(test)]
mod tests {
    use prometheus_client::encoding::text;
    use prometheus_client::registry::Registry;
    use rcgen::{CertificateParams, KeyPair, date_time_ymd};

    use super::*;

    #[test]
    fn reports_earliest_expiry_in_chain() {
        let certificate = |year| {
            let mut params = CertificateParams::new(Vec::new()).unwrap();
            params.not_after = date_time_ymd(year, 1, 1);
            params.self_signed(&KeyPair::generate().unwrap()).unwrap().der().clone()
        };
        let (expiries, expiry) = (Expiries::default(), Expiry::default());
        let mut registry = Registry::with_prefix("quorate");
        registry.register_collector(Box::new(expiries.clone()));
        let encode = || {
            let mut text = String::new();
            text::encode(&mut text, &registry).unwrap();
            text
        };
        assert_eq!(encode(), "# EOF\n");
        expiries.add("grpc", expiry.clone());
        expiry.set_chain(&[certificate(2031), certificate(2030), certificate(2040)]);
        let line = "quorate_certificate_expiry_timestamp_seconds{door=\"grpc\"} 1893456000\n";
        assert!(encode().contains(line), "{}", encode());
        expiry.set_chain(&[certificate(2031)]);
        assert!(encode().contains("1924992000"), "{}", encode());
    }
}
