//! `HeldToken`: the token of an open stream or connection. Its text is kept, to verify it again when the rules change.

use std::sync::Arc;

use super::{Authenticator, TokenError, VerificationBudget, VerifiedToken};
use crate::tokens::long_lived::{Hold, Usage};

pub struct HeldToken {
    text: Box<str>,
    /// The result of the last verification.
    pub verified: Arc<VerifiedToken>,
    _hold: Option<Hold>,
}

impl HeldToken {
    pub fn new(text: &str, verified: Arc<VerifiedToken>) -> HeldToken {
        let hold = verified.usage.as_ref().map(Usage::hold);
        HeldToken { text: text.into(), verified, _hold: hold }
    }

    /// Verifies the token with the rules in use.
    pub fn verify_again(&self, authenticator: &Authenticator) -> Result<Arc<VerifiedToken>, TokenError> {
        // The token was valid, so it does not use up the budget of its connection.
        authenticator.verify_now(&self.text, &VerificationBudget::default())
    }
}
