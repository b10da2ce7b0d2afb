//! TLS, tokens and tenants, and the commands that set them up.

pub(crate) mod auth_files;
mod certificates;
mod init;
mod operators;
mod tls;
pub(crate) mod tokens;
