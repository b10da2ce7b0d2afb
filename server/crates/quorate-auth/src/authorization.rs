//! The headers that identify a caller: `authorization` with a bearer token (RFC 6750) or a password (RFC 7617), and the
//! tenant that the caller chooses.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use http::header::{AUTHORIZATION, HeaderMap, HeaderName};
use thiserror::Error;

/// Header with the name of the tenant that the caller chooses.
const TENANT: HeaderName = HeaderName::from_static("quorate-tenant");

/// Why a request has unusable credentials. The texts are for its sender, and do not contain the credentials.
#[derive(Clone, Copy, Debug, Error, PartialEq, Eq)]
pub enum HeaderError {
    #[error("the request has several `authorization` headers: send one")]
    Repeated,
    #[error("the header `authorization` must have the form `Bearer TOKEN`, or `Basic` with NAME:PASSWORD in base64")]
    Malformed,
    #[error("the request has several `quorate-tenant` headers: send one")]
    RepeatedTenant,
    #[error("the header `quorate-tenant` must have the name of a tenant")]
    InvalidTenant,
}

/// Returns the token in the header `authorization`; `None` without this header.
pub fn bearer_token(headers: &HeaderMap) -> Result<Option<&str>, HeaderError> {
    let mut values = headers.get_all(AUTHORIZATION).iter();
    let Some(value) = values.next() else { return Ok(None) };
    if values.next().is_some() {
        return Err(HeaderError::Repeated);
    }
    match value.to_str().ok().and_then(|text| text.trim().split_once(' ')) {
        Some((scheme, token)) if scheme.eq_ignore_ascii_case("bearer") => Ok(Some(token.trim_start())),
        _ => Err(HeaderError::Malformed),
    }
}

/// Returns `NAME:PASSWORD` from the header `authorization`; `None` if there is no such header, or if it has anything
/// else.
pub fn basic_credentials(headers: &HeaderMap) -> Option<String> {
    let mut values = headers.get_all(AUTHORIZATION).iter();
    let value = values.next()?;
    if values.next().is_some() {
        return None;
    }
    let (scheme, encoded) = value.to_str().ok()?.trim().split_once(' ')?;
    if !scheme.eq_ignore_ascii_case("basic") {
        return None;
    }
    let decoded = STANDARD.decode(encoded.trim_start()).ok()?;
    String::from_utf8(decoded).ok().filter(|credentials| credentials.contains(':'))
}

/// Returns the tenant that the caller chooses; `None` without a choice.
pub fn requested_tenant(headers: &HeaderMap) -> Result<Option<&str>, HeaderError> {
    let mut values = headers.get_all(TENANT).iter();
    let Some(value) = values.next() else { return Ok(None) };
    if values.next().is_some() {
        return Err(HeaderError::RepeatedTenant);
    }
    value.to_str().map(Some).map_err(|_| HeaderError::InvalidTenant)
}

#[cfg(test)]
mod tests {
    use http::HeaderValue;

    use super::*;

    #[test]
    fn one_bearer_token_is_accepted() {
        let token = |values: &[&'static str]| {
            let mut headers = HeaderMap::new();
            for value in values {
                headers.append(AUTHORIZATION, HeaderValue::from_static(value));
            }
            bearer_token(&headers).map(|token| token.map(str::to_owned))
        };
        assert_eq!(token(&[]), Ok(None));
        for value in ["Bearer a.b.c", "bearer a.b.c", " BEARER   a.b.c "] {
            assert_eq!(token(&[value]), Ok(Some("a.b.c".to_owned())), "{value}");
        }
        for value in ["", "Bearer", "a.b.c", "Basic YTpi"] {
            assert_eq!(token(&[value]), Err(HeaderError::Malformed), "{value}");
        }
        assert_eq!(token(&["Bearer a.b.c", "Bearer a.b.c"]), Err(HeaderError::Repeated));
    }

    #[test]
    fn one_password_is_accepted() {
        let read = |values: &[&'static str]| {
            let mut headers = HeaderMap::new();
            for value in values {
                headers.append(AUTHORIZATION, HeaderValue::from_static(value));
            }
            basic_credentials(&headers)
        };
        for (value, credentials) in [("Basic YTpi", "a:b"), ("basic  YTpi ", "a:b"), ("BASIC Og==", ":")] {
            assert_eq!(read(&[value]).as_deref(), Some(credentials), "{value}");
        }
        // `YWI=` has no colon, and `/zo=` is not UTF-8.
        for value in ["", "Basic", "Basic a:b", "Bearer YTpi", "Basic YWI=", "Basic /zo="] {
            assert_eq!(read(&[value]), None, "{value}");
        }
        assert_eq!(read(&["Basic YTpi", "Basic YTpi"]), None);
    }

    #[test]
    fn one_tenant_can_be_chosen() {
        let tenant = |values: &[&'static str]| {
            let mut headers = HeaderMap::new();
            for value in values {
                headers.append(TENANT, HeaderValue::from_static(value));
            }
            requested_tenant(&headers).map(|tenant| tenant.map(str::to_owned))
        };
        assert_eq!(tenant(&[]), Ok(None));
        assert_eq!(tenant(&["shop"]), Ok(Some("shop".to_owned())));
        assert_eq!(tenant(&["shop", "shop"]), Err(HeaderError::RepeatedTenant));
    }
}
