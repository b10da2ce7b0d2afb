//! The tenant that a request's caller chooses with `Quorate-Tenant`: one of the caller's own, or any tenant if the
//! caller has none and the scope `super`. The servers check the choice.

use http::header::{AUTHORIZATION, HeaderMap};
use quorate_client::Reason;

use crate::header::TENANT;
use crate::problem::Problem;

/// Returns the name in `Quorate-Tenant`; `None` without this header. Only the holder of a token can choose a tenant.
pub(crate) fn read(headers: &HeaderMap) -> Result<Option<&str>, Problem> {
    let mut lines = headers.get_all(TENANT).iter();
    let Some(first) = lines.next() else { return Ok(None) };
    let is_name = |text: &&str| !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_graphic());
    let name = first.to_str().ok().filter(is_name);
    if name.is_none() || lines.next().is_some() {
        return Err(Problem::bad_arguments("invalid Quorate-Tenant: send the name of one tenant"));
    }
    if !headers.contains_key(AUTHORIZATION) {
        let detail = "Quorate-Tenant needs a token: send the header `Authorization: Bearer TOKEN`, too";
        return Err(Problem::new(Reason::AuthFailed, detail));
    }
    Ok(name)
}

/// Rejects the header at a gateway that ignores tokens, because the servers cannot tell the callers of such a gateway
/// apart.
pub(crate) fn reject(headers: &HeaderMap) -> Result<(), Problem> {
    if !headers.contains_key(TENANT) {
        return Ok(());
    }
    let detail = "this gateway ignores tokens, so it supports no Quorate-Tenant: start the servers with an auth file; \
                  if this is a separate gateway, also start it without --lend-identity";
    Err(Problem::new(Reason::Unimplemented, detail))
}

#[cfg(test)]
mod tests {
    use http::header::HeaderValue;

    use super::*;

    fn read_lines(token: Option<&'static str>, tenants: &[&'static str]) -> Result<Option<String>, &'static str> {
        let mut headers = HeaderMap::new();
        if let Some(token) = token {
            headers.insert(AUTHORIZATION, HeaderValue::from_static(token));
        }
        for tenant in tenants {
            headers.append(TENANT, HeaderValue::from_static(tenant));
        }
        read(&headers).map(|tenant| tenant.map(str::to_owned)).map_err(|problem| problem.code())
    }

    #[test]
    fn holder_of_a_token_chooses_one_tenant() {
        let token = Some("Bearer alice");
        assert_eq!(read_lines(token, &[]), Ok(None));
        assert_eq!(read_lines(token, &["shop"]), Ok(Some("shop".to_owned())));
        for tenants in [&[""][..], &["shop, bank"], &["shop", "bank"], &["shop", "shop"]] {
            assert_eq!(read_lines(token, tenants), Err("BAD_ARGUMENTS"), "{tenants:?}");
        }
        assert_eq!((read_lines(None, &[]), read_lines(None, &["shop"])), (Ok(None), Err("AUTH_FAILED")));
    }
}
