//! `Callers`: requests an entry point with each kind of credentials, and checks the outcomes.
//!
//! The modules of the APIs have a table each, which says what an entry point needs. The expected outcomes follow from
//! this table. An entry point without a row fails the tests, and so does a row without an entry point.

use quorate_tests::harness::{Server, wait};

use super::issuer::{Issuer, SCOPES};

/// What an entry point needs, on a server that permits nothing to anonymous callers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Access {
    /// Nothing.
    Open,
    /// A valid token, with any scope.
    Token,
    /// A valid token with this scope.
    Scope(&'static str),
}

pub(super) const ZNODE_READ: Access = Access::Scope("znode:read");
pub(super) const ZNODE_WRITE: Access = Access::Scope("znode:write");
pub(super) const CLUSTER_READ: Access = Access::Scope("cluster:read");
pub(super) const CLUSTER_ADMIN: Access = Access::Scope("cluster:admin");

/// How a server treats a request. Only authentication and scope count.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Outcome {
    Unauthenticated,
    /// The caller lacks a scope.
    Denied,
    /// Any other result, including errors.
    Admitted,
}

/// The outcome of a request, and the text of the response if the request was refused.
pub(super) type Answer = (Outcome, String);

/// What a request says about its caller.
#[derive(Clone, Debug)]
pub(super) struct Caller {
    pub(super) token: Option<String>,
    /// The tenant that the caller chooses. ZooKeeper's clients cannot choose.
    pub(super) tenant: Option<&'static str>,
}

impl Caller {
    /// Returns the header fields for gRPC and HTTP.
    pub(super) fn headers(&self) -> Vec<(&'static str, String)> {
        let bearer = self.token.as_ref().map(|token| ("authorization", format!("Bearer {token}")));
        let tenant = self.tenant.map(|tenant| ("quorate-tenant", tenant.to_owned()));
        bearer.into_iter().chain(tenant).collect()
    }
}

/// The credentials with which each entry point is requested.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Credentials {
    None,
    /// A token with all scopes except the needed one.
    OtherScopes,
    /// A token with only the needed scope.
    NeededScope,
    /// A token with all scopes, signed with a key that the server does not know.
    ForeignKey,
}

impl Credentials {
    const ALL: [Credentials; 4] =
        [Credentials::None, Credentials::OtherScopes, Credentials::NeededScope, Credentials::ForeignKey];
}

impl Access {
    fn outcome(self, credentials: Credentials) -> Outcome {
        match (self, credentials) {
            (Access::Open, _) => Outcome::Admitted,
            (_, Credentials::None | Credentials::ForeignKey) => Outcome::Unauthenticated,
            (Access::Scope(_), Credentials::OtherScopes) => Outcome::Denied,
            (Access::Token | Access::Scope(_), _) => Outcome::Admitted,
        }
    }
}

pub(super) struct Callers {
    /// Its auth file permits nothing to anonymous callers.
    pub(super) issuer: Issuer,
    /// An issuer with the same name and another key.
    foreign: Issuer,
    /// Whether the server has a leader. Otherwise, an admitted request may wait for one until its deadline, so only
    /// refusals are checked.
    has_leader: bool,
}

impl Callers {
    /// The callers of a server with a leader.
    pub(super) fn new() -> Callers {
        let [issuer, foreign] = [(); 2].map(|()| Issuer::new(&[]));
        Callers { issuer, foreign, has_leader: true }
    }

    /// The callers of a server that loses its quorum.
    pub(super) fn without_leader() -> Callers {
        Callers { has_leader: false, ..Callers::new() }
    }

    fn token(&self, access: Access, credentials: Credentials) -> Option<String> {
        let needed = match access {
            Access::Scope(scope) => scope,
            Access::Open | Access::Token => SCOPES[0],
        };
        match credentials {
            Credentials::None => None,
            Credentials::OtherScopes => {
                let others: Vec<&str> = SCOPES.into_iter().filter(|scope| *scope != needed).collect();
                Some(self.issuer.token(&others))
            }
            Credentials::NeededScope => Some(self.issuer.token(&[needed])),
            Credentials::ForeignKey => Some(self.foreign.token(&SCOPES)),
        }
    }

    /// Sends a request to an entry point, once with each kind of credentials.
    pub(super) async fn check(&self, name: &str, access: Access, send: impl AsyncFn(Caller) -> Answer) {
        for credentials in Credentials::ALL {
            let expected = access.outcome(credentials);
            if expected == Outcome::Admitted && !self.has_leader {
                continue;
            }
            let caller = Caller { token: self.token(access, credentials), tenant: None };
            self.check_outcome(&format!("{name} with {credentials:?}"), expected, send(caller)).await;
        }
    }

    /// Checks the outcome of one request.
    pub(super) async fn check_outcome(&self, request: &str, expected: Outcome, answer: impl Future<Output = Answer>) {
        let (outcome, text) = wait::on(request, answer).await;
        assert_eq!(outcome, expected, "{request}: {text}");
        assert_eq!(Server::find_secret(text), None, "{request}");
    }
}
