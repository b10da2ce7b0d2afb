//! `FileStatus`: what operators have to know about certificates, keys and the auth file: when they expire, and which
//! changes could not be applied.

use std::collections::BTreeSet;
use std::fmt;
use std::sync::atomic::{AtomicI64, Ordering};
use std::sync::{Arc, Weak};

use prometheus_client::collector::Collector;
use prometheus_client::encoding::{DescriptorEncoder, EncodeMetric};
use prometheus_client::metrics::gauge::ConstGauge;
use quorate_sync::Mutex;
use rustls::pki_types::CertificateDer;
use x509_cert::Certificate;
use x509_cert::der::Decode;

/// The files of one listener, or those of the auth file. Clones share their state.
#[derive(Clone, Debug, Default)]
pub struct FileStatus {
    /// Of the certificate, in seconds since the Unix epoch; 0 if unknown.
    expiry: Arc<AtomicI64>,
    problems: Arc<Mutex<Vec<Weak<Problem>>>>,
}

/// Why a file cannot be used at present.
pub type Problem = Mutex<Option<String>>;

impl FileStatus {
    /// Returns the place for the problem of one file, which is reported until the place is dropped.
    pub fn add_file(&self) -> Arc<Problem> {
        let problem = Arc::default();
        let mut problems = self.problems.lock();
        problems.retain(|known| known.strong_count() > 0);
        problems.push(Arc::downgrade(&problem));
        problem
    }

    pub fn problems(&self) -> Vec<String> {
        self.problems.lock().iter().filter_map(|problem| problem.upgrade()?.lock().clone()).collect()
    }

    /// Sets the earliest expiry in the certificate chain that is now in use.
    pub fn set_chain(&self, chain: &[CertificateDer<'_>]) {
        // Certificates that cannot be parsed are ignored here; rustls has checked them.
        let certificates = chain.iter().filter_map(|certificate| Certificate::from_der(certificate).ok());
        let ends =
            certificates.map(|certificate| certificate.tbs_certificate().validity().not_after.to_unix_duration());
        let earliest = ends.min().map_or(0, |end| i64::try_from(end.as_secs()).unwrap_or(i64::MAX));
        self.expiry.store(earliest, Ordering::Relaxed);
    }
}

/// Prometheus collector for all files of a process. Clones share their state.
#[derive(Clone, Debug, Default)]
pub struct FileStatuses(Arc<Mutex<Vec<(&'static str, FileStatus)>>>);

impl FileStatuses {
    /// Adds the files of a listener, or those of `auth`.
    pub fn add(&self, name: &'static str, status: FileStatus) {
        self.0.lock().push((name, status));
    }

    /// The listeners whose expiry is known, with that expiry in seconds since the Unix epoch.
    pub fn expiries(&self) -> Vec<(&'static str, u64)> {
        let seconds = |status: &FileStatus| status.expiry.load(Ordering::Relaxed).unsigned_abs();
        self.0.lock().iter().map(|(api, status)| (*api, seconds(status))).filter(|(_, seconds)| *seconds > 0).collect()
    }

    /// Each problem once, although listeners share files.
    pub fn problems(&self) -> BTreeSet<String> {
        self.0.lock().iter().flat_map(|(_, status)| status.problems()).collect()
    }
}

impl Collector for FileStatuses {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> fmt::Result {
        if self.0.lock().is_empty() {
            return Ok(());
        }
        let unusable = ConstGauge::new(self.problems().len() as u64);
        let help = "Auth files, keys and certificates whose present content cannot be used";
        unusable.encode(encoder.encode_descriptor("unusable_files", help, None, unusable.metric_type())?)?;
        let expiries = self.expiries();
        if expiries.is_empty() {
            return Ok(());
        }
        let name = "certificate_expiry_timestamp_seconds";
        let help = "Expiry of a listener's certificate, in seconds since the Unix epoch";
        let mut family = encoder.encode_descriptor(name, help, None, unusable.metric_type())?;
        // Alert rules use the label `door` for the name of the API.
        expiries
            .into_iter()
            .try_for_each(|(api, at)| ConstGauge::new(at).encode(family.encode_family(&[("door", api)])?))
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
        let expiries = FileStatuses::default();
        let expiry = FileStatus::default();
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
