//! `explain`: why a TLS handshake was refused, in words. The texts contain no times, so that the log can suppress
//! repeated ones.

use std::io;

use rustls::{AlertDescription, CertificateError, Error, InvalidMessage};

/// Explains a TLS error, as a sentence about the other side of the connection. Returns `None` for other errors.
pub fn explain(error: &io::Error) -> Option<String> {
    let error = error.get_ref()?.downcast_ref::<Error>()?;
    Some(match error {
        Error::NoCertificatesPresented => "it has sent no certificate, but one is required".to_owned(),
        Error::InvalidCertificate(reason) => format!("its certificate is refused: {}", explain_certificate(reason)),
        Error::AlertReceived(alert) => explain_alert(*alert),
        Error::InvalidMessage(InvalidMessage::InvalidContentType) => "it does not use TLS".to_owned(),
        error => error.to_string(),
    })
}

/// Returns the reason why a certificate is refused.
pub fn explain_certificate(reason: &CertificateError) -> String {
    match reason {
        CertificateError::UnknownIssuer => "no trusted authority has signed it".to_owned(),
        CertificateError::Expired | CertificateError::ExpiredContext { .. } => "it has expired".to_owned(),
        CertificateError::NotValidYet | CertificateError::NotValidYetContext { .. } => {
            "it is not valid yet: check the clocks of both hosts".to_owned()
        }
        CertificateError::BadSignature => {
            "a signature is invalid, or made with an RSA key of less than 2,048 bits".to_owned()
        }
        CertificateError::InvalidPurpose => {
            "its extended key usage does not allow this: issue it with clientAuth for clients, and with clientAuth and \
             serverAuth for servers"
                .to_owned()
        }
        CertificateError::Other(reason) => reason.to_string(),
        reason => reason.to_string(),
    }
}

fn explain_alert(alert: AlertDescription) -> String {
    match alert {
        AlertDescription::UnknownCA
        | AlertDescription::BadCertificate
        | AlertDescription::CertificateUnknown
        | AlertDescription::CertificateExpired
        | AlertDescription::UnsupportedCertificate => {
            format!(
                "it does not accept the certificate of this server ({alert:?}): check the CA and the host name there"
            )
        }
        alert => format!("it has sent the alert {alert:?}"),
    }
}
