//! The settings of a client from the environment variables that the command line reads.

use std::fmt::Display;
use std::path::Path;

use crate::{Builder, Client, Error, Reason, Tls};

impl Client {
    /// Creates a client with the settings of [`Builder::from_env`].
    ///
    /// # Errors
    /// See there.
    pub fn from_env() -> Result<Client, Error> {
        Builder::from_env().map(Builder::build)
    }
}

impl Builder {
    /// Returns the settings in `QUORATE_SERVER`, `QUORATE_CA`, `QUORATE_CERT`, `QUORATE_KEY`, `QUORATE_SERVER_NAME` and
    /// `QUORATE_TENANT`, and in the first of `QUORATE_PASSWORD_FILE`, `QUORATE_TOKEN_FILE` and `QUORATE_TOKEN`. An empty
    /// variable counts as not set.
    ///
    /// # Errors
    /// [`Reason::BadArguments`], with the name of a variable that cannot be used.
    pub fn from_env() -> Result<Builder, Error> {
        let mut builder = Client::builder();
        if let Some(list) = text("QUORATE_SERVER") {
            builder = builder.addresses(list.split(',').map(str::trim).filter(|address| !address.is_empty()));
        }
        let mut tls = file("QUORATE_CA")?.map(|ca| Tls::new().ca_file(ca));
        match (file("QUORATE_CERT")?, file("QUORATE_KEY")?) {
            (Some(cert), Some(key)) => tls = Some(tls.unwrap_or_default().identity_files(cert, key)),
            (None, None) => {}
            _ => return Err(invalid("QUORATE_CERT and QUORATE_KEY", "set both or neither")),
        }
        if let Some(name) = text("QUORATE_SERVER_NAME") {
            tls = Some(tls.unwrap_or_default().server_name(name));
        }
        builder = tls.into_iter().fold(builder, Builder::tls);
        add_credentials(text("QUORATE_TENANT").into_iter().fold(builder, Builder::tenant))
    }
}

fn add_credentials(builder: Builder) -> Result<Builder, Error> {
    const PASSWORD: &str = "QUORATE_PASSWORD_FILE";
    if let Some(path) = file(PASSWORD)? {
        let line = quorate_text::read_to_string(Path::new(&path)).map_err(|error| invalid(PASSWORD, error))?;
        let parts = line.trim_end_matches(['\r', '\n']).split_once(':');
        let (name, password) = parts.ok_or_else(|| invalid(PASSWORD, "the file must contain NAME:PASSWORD"))?;
        return Ok(builder.password(name, password));
    }
    // The file may appear later.
    Ok(match text("QUORATE_TOKEN_FILE") {
        Some(path) => builder.token_file(path),
        None => text("QUORATE_TOKEN").into_iter().fold(builder, Builder::token),
    })
}

fn text(variable: &str) -> Option<String> {
    std::env::var_os(variable).filter(|value| !value.is_empty()).map(|value| value.to_string_lossy().into_owned())
}

/// The error does not show the value, which may be the secret itself by mistake.
fn file(variable: &str) -> Result<Option<String>, Error> {
    let existing = text(variable).map(|path| std::fs::metadata(&path).map(|_| path));
    existing.transpose().map_err(|error| invalid(variable, format_args!("it must be the path of a file: {error}")))
}

fn invalid(variable: &str, cause: impl Display) -> Error {
    Error::new(Reason::BadArguments, format!("{variable}: {cause}"))
}
