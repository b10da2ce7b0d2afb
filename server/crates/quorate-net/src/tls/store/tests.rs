//! Tests with stores of other programs. `keytool.*` and `trusted.p12` were created with Java's keytool, and have the
//! same certificate. The other stores were created with pyOpenSSL and pyjks, as in kazoo's tests. `x509-v1.*` have
//! X.509 v1 certificates, which the authority in `trusted.jks` has signed. All certificates are valid for a hundred
//! years. The password of all stores is `apassword`.

use std::path::Path;

use super::*;

pub(crate) fn sample(name: &str) -> Store {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("src/tls/store/samples").join(name);
    Store { path, password: Some(Password::Text("apassword".to_owned())) }
}

#[test]
fn reads_same_certificate_from_all_formats() {
    let [jks, p12, pem] = ["keytool.jks", "keytool.p12", "keytool.pem"].map(sample);
    for other in [&p12, &pem] {
        assert_eq!(other.certificates().unwrap(), jks.certificates().unwrap(), "{other:?}");
        assert_eq!(other.key().unwrap().secret_der(), jks.key().unwrap().secret_der(), "{other:?}");
        assert_eq!(other.authorities().unwrap(), jks.authorities().unwrap(), "{other:?}");
    }
    assert_eq!(sample("trusted.p12").authorities().unwrap(), jks.certificates().unwrap());
    assert_eq!(sample("trusted.jks").roots().unwrap().len(), 1);
    assert!(matches!(sample("trusted.jks").key(), Err(TlsError::NoKey(_))));
    assert!(matches!(sample("trusted.p12").certificates(), Err(TlsError::NoCertificate(_))));
}

#[test]
fn reads_password_from_file() {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(file.path(), "apassword\n").unwrap();
    let store = Store { password: Some(Password::InFile(file.path().to_owned())), ..sample("keytool.jks") };
    assert!(store.key().is_ok());
    assert_eq!(store.paths().collect::<Vec<_>>(), [store.path.clone(), file.path().to_owned()]);
}

#[test]
fn errors_name_unreadable_stores() {
    for name in ["keytool.jks", "keytool.p12", "keytool.pem"] {
        for password in [None, Some(Password::Text("another".to_owned()))] {
            let error = Store { password, ..sample(name) }.key().unwrap_err();
            assert!(matches!(&error, TlsError::Unusable { path, .. } if path.ends_with(name)), "{error}");
        }
    }
    let whole = std::fs::read(sample("keytool.jks").path).unwrap();
    let cut = tempfile::NamedTempFile::new().unwrap();
    for length in 4..whole.len() {
        std::fs::write(cut.path(), &whole[..length]).unwrap();
        assert!(Store { path: cut.path().to_owned(), ..sample("") }.key().is_err(), "{length}");
    }
}
