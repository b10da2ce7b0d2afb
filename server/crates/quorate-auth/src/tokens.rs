//! Signed tokens (JWT), and the keys of their issuers.
//!
//! | module | holds |
//! | --- | --- |
//! | [`issuer`], [`claims`], [`token`], [`crypto`] | the checks of a token |
//! | [`verified_tokens`] | the cache of tokens that have passed them |
//! | [`claim_reports`] | what tokens lack, for the log |
//! | [`key_set`], [`public_key`] | public keys in PEM and JSON |
//! | [`remote_keys`], [`fetch_schedule`], [`kept_keys`] | keys at URLs, and their last copy on disk |
//! | [`key_client`], [`key_url`], [`key_server_tls`], [`proxies`] | the requests for those keys |
//! | [`provider`] | issuers at which people sign in to the web console |
//! | [`mint`] | keys and tokens for the command line |

pub(crate) mod claim_reports;
pub(crate) mod claims;
pub(crate) mod crypto;
pub(crate) mod fetch_schedule;
pub(crate) mod issuer;
pub(crate) mod kept_keys;
pub(crate) mod key_client;
pub(crate) mod key_server_tls;
pub(crate) mod key_set;
pub(crate) mod key_url;
pub(crate) mod long_lived;
pub(crate) mod mint;
pub(crate) mod provider;
pub(crate) mod proxies;
pub(crate) mod public_key;
pub(crate) mod remote_keys;
pub(crate) mod token;
pub(crate) mod verified_tokens;
