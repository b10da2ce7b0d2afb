//! `Provider`: an issuer at which people sign in to the web console, by OpenID Connect.

use serde::Deserialize;
use serde_json::Value;

use super::key_url::KeyUrl;

/// Scopes that the console requests by default. `profile` gives it the name of its user.
const SCOPES: [&str; 2] = ["openid", "profile"];

#[derive(Clone, Debug)]
pub struct Provider {
    /// Name of the issuer in the auth file.
    pub name: String,
    /// Claim `iss` of the tokens.
    pub issuer: String,
    pub client: ConsoleClient,
    /// `None` until the provider's configuration was fetched.
    pub endpoints: Option<Endpoints>,
}

/// The console's registration at a provider. Any caller can read it.
#[derive(Clone, Debug)]
pub struct ConsoleClient {
    pub id: String,
    pub secret: Option<String>,
    pub scopes: Vec<String>,
    /// The console sends an access token if it is a JWT for one of these.
    pub audiences: Vec<String>,
    /// Whether the console may send its ID token otherwise.
    pub accepts_id_tokens: bool,
    /// Whether signing out of the console also ends the user's session at the provider.
    pub ends_session: bool,
}

/// The setting `console_token`: which token of the provider the console sends.
#[derive(Clone, Copy, Debug, Default, Deserialize, PartialEq, Eq)]
#[serde(rename_all = "lowercase")]
pub(crate) enum ConsoleToken {
    /// The access token if servers can accept it, otherwise the ID token.
    #[default]
    Auto,
    Access,
    Id,
}

impl ConsoleClient {
    /// `audiences` are those that the auth file names for the issuer.
    pub(crate) fn new(
        id: String,
        secret: Option<String>,
        scopes: Option<Vec<String>>,
        token: ConsoleToken,
        audiences: &[String],
        ends_session: bool,
    ) -> Result<ConsoleClient, String> {
        let scopes = scopes.unwrap_or_else(|| SCOPES.map(str::to_owned).into());
        if id.is_empty() {
            return Err("console_client_id: set it to the id of the client at the provider".to_owned());
        }
        if !scopes.iter().any(|scope| scope == SCOPES[0]) {
            return Err(format!("console_scopes: add {:?}", SCOPES[0]));
        }
        let audiences = if token == ConsoleToken::Id { Vec::new() } else { audiences.to_vec() };
        let accepts_id_tokens = token != ConsoleToken::Access;
        Ok(ConsoleClient { id, secret, scopes, audiences, accepts_id_tokens, ends_session })
    }
}

/// What the OpenID configuration of an issuer says about signing in and out.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Endpoints {
    pub authorization_endpoint: String,
    pub token_endpoint: String,
    /// See OpenID Connect RP-Initiated Logout 1.0.
    pub end_session_endpoint: Option<String>,
    /// Whether each answer of the authorization endpoint names the issuer (RFC 9207).
    pub sends_iss: bool,
}

impl Endpoints {
    /// `None` if the configuration lacks an endpoint for signing in. URLs count only if they are encrypted or on
    /// loopback.
    pub(crate) fn find(configuration: &[u8]) -> Option<Endpoints> {
        let found: Value = serde_json::from_slice(configuration).ok()?;
        let url = |name: &str| found[name].as_str().filter(|url| KeyUrl::parse(url).is_ok()).map(str::to_owned);
        Some(Endpoints {
            authorization_endpoint: url("authorization_endpoint")?,
            token_endpoint: url("token_endpoint")?,
            end_session_endpoint: url("end_session_endpoint"),
            sends_iss: found["authorization_response_iss_parameter_supported"] == true,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn endpoints_are_safe_urls() {
        let find = |token: &str| {
            let text = format!(r#"{{"authorization_endpoint":"https://a.example/login","token_endpoint":"{token}"}}"#);
            Endpoints::find(text.as_bytes()).map(|found| found.token_endpoint)
        };
        assert_eq!(find("https://b.example/token").as_deref(), Some("https://b.example/token"));
        assert_eq!([find("http://b.example/token"), find("javascript:alert(1)")], [None, None]);
        assert_eq!(Endpoints::find(br#"{"jwks_uri":"https://a.example/keys"}"#), None);
        for (url, is_safe) in [("https://a.example/logout", true), ("javascript:alert(1)", false)] {
            let configuration = serde_json::json!({
                "authorization_endpoint": "https://a.example/login",
                "token_endpoint": "https://a.example/token",
                "end_session_endpoint": url,
            });
            let found = Endpoints::find(configuration.to_string().as_bytes()).unwrap();
            assert_eq!(found.end_session_endpoint.as_deref(), is_safe.then_some(url));
        }
    }
}
