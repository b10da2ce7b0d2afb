//! `Credentials`: what a client sends to authenticate its caller and to choose its tenant, besides the certificate in
//! [`crate::Tls`].

pub(crate) mod token;
mod token_file;

use std::net::IpAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use quorate_sync::Mutex;
use tonic::codegen::http::HeaderValue;

use self::token::Token;
use self::token_file::TokenFile;
use crate::{Error, Reason};

/// Interval at which a token file is read again.
const REREAD_INTERVAL: Duration = Duration::from_secs(60);

#[derive(Clone, Debug, Default)]
pub(crate) struct Credentials {
    source: TokenSource,
    /// See [`crate::Builder::tenant`]. The error is that of an invalid name.
    tenant: Option<Result<HeaderValue, Error>>,
    /// See [`crate::Builder::forwards_tokens`].
    pub(crate) is_forwarding: bool,
    /// While forwarding: see [`crate::Builder::forwards_to_any_server`].
    pub(crate) accepts_any_server: bool,
    /// While forwarding: the address that last sent these credentials. Callers share a stream, and if the servers refuse
    /// that, they read none of the addresses in its requests.
    pub(crate) last_sender: Arc<Mutex<Option<IpAddr>>>,
    /// See [`crate::Builder::allow_token_without_tls`].
    pub(crate) allows_token_without_tls: bool,
}

#[derive(Clone, Debug, Default)]
enum TokenSource {
    #[default]
    None,
    /// The error is that of an invalid token.
    Fixed(Result<Token, Error>),
    File(Arc<TokenFile>),
}

impl Credentials {
    /// Replaces the token. Calls fail if the text cannot be a token.
    pub(crate) fn with_token(&self, text: &str) -> Credentials {
        Credentials { source: TokenSource::Fixed(Token::parse(text)), ..self.clone() }
    }

    /// Replaces the token by a name and a password.
    pub(crate) fn with_password(&self, name: &str, password: &str) -> Credentials {
        Credentials { source: TokenSource::Fixed(Ok(Token::from_password(name, password))), ..self.clone() }
    }

    /// Replaces the token by that in a file.
    pub(crate) fn with_token_file(&self, path: PathBuf) -> Credentials {
        Credentials { source: TokenSource::File(Arc::new(TokenFile::new(path))), ..self.clone() }
    }

    /// Replaces the tenant. Calls fail if the text cannot be a name.
    pub(crate) fn with_tenant(&self, name: &str) -> Credentials {
        let is_valid = !name.is_empty() && name.bytes().all(|byte| byte.is_ascii_graphic());
        let header = if is_valid { HeaderValue::try_from(name).ok() } else { None };
        let invalid = || Error::new(Reason::BadArguments, format!("{name:?} is not the name of a tenant"));
        Credentials { tenant: Some(header.ok_or_else(invalid)), ..self.clone() }
    }

    /// Returns the name of the chosen tenant.
    ///
    /// # Errors
    /// [`Reason::BadArguments`] for an invalid name.
    pub(crate) fn tenant(&self) -> Result<Option<HeaderValue>, Error> {
        self.tenant.clone().transpose()
    }

    /// Returns the present token; `None` for a client without tokens.
    ///
    /// # Errors
    /// [`Reason::AuthFailed`] if the client should have a token, but there is no valid one.
    pub(crate) async fn token(&self) -> Result<Option<Token>, Error> {
        match &self.source {
            TokenSource::None => Ok(None),
            TokenSource::Fixed(token) => token.clone().map(Some),
            TokenSource::File(file) => file.read(REREAD_INTERVAL).await.map(|read| Some(read.token)),
        }
    }

    /// Reads the token file again if the server rejected the token that was `used`. Returns whether there is another
    /// token now, with which the call can succeed.
    pub(crate) async fn try_replace(&self, used: Option<&Token>, error: &Error) -> bool {
        match &self.source {
            TokenSource::File(file) if error.reason() == Reason::AuthFailed => {
                file.read(Duration::ZERO).await.is_ok_and(|read| Some(&read.token) != used)
            }
            TokenSource::None | TokenSource::Fixed(_) | TokenSource::File(_) => false,
        }
    }

    /// Waits until the token file has another token than `known`, and returns it. Waits forever if there is no such
    /// file.
    pub(crate) async fn next_token(&self, known: Option<&Token>) -> Token {
        match &self.source {
            TokenSource::File(file) => Box::pin(file.next_token(known)).await,
            TokenSource::None | TokenSource::Fixed(_) => std::future::pending().await,
        }
    }
}
