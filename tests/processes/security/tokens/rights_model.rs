//! Random auth files, tokens, certificates and ACLs: a real server against a model of the manual's rules.

use std::collections::{BTreeMap, BTreeSet};

use quorate_client::{Acl, Client, Error};
use quorate_tests::harness::{CertificateAuthority, released_binary};
use rcgen::{DistinguishedName, DnType, SanType};
use serde_json::json;

use super::site::{Site, TENANTS};
use crate::random::Random;

type Names = BTreeSet<&'static str>;

const ZNODES: [&str; 2] = ["znode:read", "znode:write"];
const SCOPES: [&str; 6] =
    ["znode:read", "znode:write", "tenant:admin", "cluster:read", "cluster:backup", "cluster:admin"];
const ANONYMOUS: [&str; 4] = ["znode:read", "znode:write", "cluster:read", "cluster:admin"];
const ROLES: [&str; 3] = ["role:test/a", "role:test/b", "role:test/c"];
const SERVICES: [&str; 2] = ["x509:URI=spiffe://mesh/a", "x509:URI=spiffe://mesh/b"];

/// Where a caller can be. The empty name is outside of tenants.
const PLACES: [&str; 3] = ["", TENANTS[0], TENANTS[1]];

#[derive(Debug)]
struct AuthFile {
    anonymous: Names,
    scopes: Names,
    /// `None` if the file does not say.
    scope_required: Option<bool>,
    /// To whom, which scopes, and where.
    grants: Vec<(&'static str, Names, Option<&'static str>)>,
}

#[derive(Clone, Debug)]
struct Caller {
    identities: Names,
    /// The scopes in the token; `None` for a certificate.
    asked: Option<Names>,
    tenants: Names,
}

fn one<T: Clone>(random: &mut Random, all: &[T]) -> T {
    all[random.between(0, all.len() as u64) as usize].clone()
}

fn some(random: &mut Random, all: &[&'static str], percent: u64) -> Names {
    all.iter().copied().filter(|_| random.between(0, 100) < percent).collect()
}

impl AuthFile {
    fn draw(random: &mut Random, number: usize) -> AuthFile {
        let places =
            [None, None, Some(""), Some("bank"), Some("bank"), Some("bank"), Some("shop"), Some("shop"), Some("shop")];
        let grant = |_| {
            let scopes = &some(random, &SCOPES, 35) | &some(random, &["super"], 15);
            (one(random, &[&ROLES[..], &SERVICES].concat()), scopes, one(random, &places))
        };
        AuthFile {
            grants: (0..[7, 2][number % 2]).map(grant).collect(),
            anonymous: some(random, &ANONYMOUS, 25),
            scopes: some(random, &SCOPES, 80),
            scope_required: [None, None, Some(false), Some(true)][number / 2 % 4],
        }
    }

    fn text(&self) -> String {
        let mut text = "tenant_claim = '/tenant'\ntenant_required = false\n".to_owned();
        text += &format!("anonymous = {}\nscopes = {}\n", json!(self.anonymous), json!(self.scopes));
        text.extend(self.scope_required.map(|is_required| format!("scope_required = {is_required}\n")));
        for (to, scopes, place) in &self.grants {
            text += &format!("[[grant]]\nto = '{to}'\nscopes = {}\n", json!(scopes));
            text.extend(place.map(|tenant| format!("tenant = '{tenant}'\n")));
        }
        text
    }

    fn admits_all_accounts(&self) -> bool {
        self.scope_required == Some(false)
    }

    /// Whether neither a grant nor the caller's token names a scope for it.
    fn ignores(&self, caller: &Caller) -> bool {
        let asks = caller.asked.as_ref().is_some_and(|asked| !asked.is_empty() || self.admits_all_accounts());
        !asks && self.grants.iter().all(|(to, ..)| !caller.identities.contains(to))
    }

    /// The scopes of a caller at a place; `None` if it cannot be there.
    fn scopes(&self, caller: &Caller, place: &str) -> Option<Names> {
        let grants = || self.grants.iter().filter(|(to, ..)| caller.identities.contains(to));
        let placed: Names = grants().filter_map(|(.., place)| *place).collect();
        let places = if placed.is_empty() { &caller.tenants } else { &placed };
        let home = if places.is_empty() || places.contains("") { "" } else { places.get(place)? };
        let mut scopes = match &caller.asked {
            None => self.anonymous.clone(),
            Some(asked) if asked.is_empty() && self.admits_all_accounts() => &Names::from(ZNODES) & &self.scopes,
            Some(asked) => asked & &self.scopes,
        };
        if !home.is_empty() && !caller.tenants.is_empty() && !caller.tenants.contains(home) {
            scopes.remove("tenant:admin");
        }
        // No grant for another tenant takes part.
        scopes.extend(
            grants().filter(|(.., only)| only.is_none_or(|only| only == home)).flat_map(|(_, scopes, _)| scopes),
        );
        scopes.retain(|scope| home.is_empty() || SCOPES[..3].contains(scope));
        (home == place || scopes.contains("super")).then_some(scopes)
    }
}

impl Caller {
    fn draw(random: &mut Random) -> Caller {
        if random.between(0, 4) == 0 {
            return Caller { identities: [one(random, &SERVICES)].into(), asked: None, tenants: Names::new() };
        }
        Caller {
            identities: some(random, &ROLES, 50),
            asked: Some(if random.between(0, 4) == 0 { Names::new() } else { some(random, &SCOPES, 25) }),
            tenants: some(random, &TENANTS, 40),
        }
    }

    /// The caller's client at a place, with the scopes that the server gives it; `None` if it cannot be there.
    async fn enter(&self, site: &Site, place: &str) -> Option<(Client, Names)> {
        let names: Vec<&str> = self.identities.iter().map(|name| name.split_once(['=', '/']).unwrap().1).collect();
        let client = match &self.asked {
            Some(asked) => site.client(&json!({"roles": names, "scope": asked, "tenant": self.tenants})),
            None => site.certified(DistinguishedName::new(), vec![SanType::URI(names[0].try_into().unwrap())]),
        };
        let client = at(&client, place);
        let caller = client.caller().await.ok().filter(|caller| caller.tenant().unwrap_or_default() == place)?;
        let scopes = SCOPES.into_iter().chain(["super"]).filter(|scope| caller.scopes().iter().any(|has| has == scope));
        Some((client, scopes.collect()))
    }

    /// Empty also if the caller cannot be at the place.
    async fn scopes_at(&self, site: &Site, place: &str) -> Names {
        self.enter(site, place).await.map(|(_, scopes)| scopes).unwrap_or_default()
    }
}

fn at(client: &Client, place: &str) -> Client {
    if place.is_empty() { client.clone() } else { client.with_tenant(place) }
}

fn result<T>(result: Result<T, Error>) -> String {
    result.map_or_else(|error| error.reason_name().to_owned(), |_| "OK".to_owned())
}

/// Makes a znode with a random ACL. The explanation, the real answers and the model have to agree about each action.
async fn compare_actions(
    random: &mut Random,
    root: &Client,
    client: &Client,
    caller: &Caller,
    scopes: &Names,
    place: &str,
) {
    let mut entries = || {
        let all = [&ROLES[..], &SERVICES, &["world:anyone"]].concat();
        [(); 3].map(|()| (one(random, &all), String::from_iter(some(random, &["c", "d", "r", "w", "a"], 60))))
    };
    let of_parent = entries();
    let own = entries();
    let acl = |entries: &[(&str, String); 3]| -> Acl {
        entries.each_ref().map(|(who, perms)| format!("{who}:{perms}")).join(",").parse().unwrap()
    };
    let parent = format!("/{}", random.next());
    let is_protected = random.between(0, 2) == 0;
    let path = format!("{parent}/a");
    let own_acl = if is_protected { acl(&own).for_subtree() } else { acl(&own) };
    root.create(&parent, "").acl(acl(&of_parent)).await.unwrap();
    root.create(&path, "").acl(own_acl.clone()).await.unwrap();

    let verdicts = client.explain_access(&path).await.unwrap().verdicts;
    let child = format!("{path}/child");
    let admin = result(client.set_acl(&path, own_acl).await);
    let of_missing = client.explain_access(&child).await.unwrap().verdicts;
    assert_eq!(
        [&of_missing[0].result, &of_missing[3].result],
        [&result(client.get(&child).await), &result(client.delete(&child).await)]
    );
    let created = result(client.create(&child, "").await);
    assert_eq!((&of_missing[2].result, root.delete(&child).await.is_ok()), (&created, created == "OK"));
    let real = [
        result(client.get(&path).await),
        result(client.set(&path, "").await),
        created,
        result(client.delete(&path).await),
        admin,
    ];
    assert_eq!(Vec::from_iter(verdicts.iter().map(|verdict| verdict.result.as_str())), real, "{verdicts:?}");

    let is_own = |who: &str| who == "world:anyone" || caller.identities.contains(who);
    let may = |entries: &[(&str, String)], letter| {
        scopes.contains("super")
            || scopes.contains("tenant:admin") && !place.is_empty()
            || scopes.contains(ZNODES[usize::from(letter != 'r')])
                && entries.iter().any(|(who, perms)| is_own(who) && perms.contains(letter))
    };
    let deletes = may(&of_parent, 'd') && (!is_protected || may(&own, 'a'));
    let expected = [may(&own, 'r'), may(&own, 'w'), may(&own, 'c'), deletes, may(&own, 'a')];
    assert_eq!(real.map(|result| result == "OK"), expected, "{caller:?} with {scopes:?}: {of_parent:?}, {own:?}");
    let told = format!("{verdicts:?}");
    assert!(ROLES.iter().chain(&SERVICES).all(|who| is_own(who) || !told.contains(who)), "{caller:?} learns {told}");
}

#[tokio::test]
async fn rights_and_explanations_are_those_of_the_model() {
    let random = &mut Random::new("rights");
    for number in 0..8 {
        let file = AuthFile::draw(random, number);
        let site = Site::start_with(&file.text(), Some(CertificateAuthority::new())).await;
        let roots = PLACES.map(|place| at(&site.root(), place));
        for _ in 0..12 {
            let caller = Caller::draw(random);
            for (place, root) in PLACES.into_iter().zip(&roots) {
                let entered = caller.enter(&site, place).await;
                let scopes = entered.as_ref().map(|(_, scopes)| scopes.clone());
                // A certificate without a scope may be refused at once.
                let counts = |scopes: &Names| caller.asked.is_some() || !scopes.is_empty();
                let expected = file.scopes(&caller, place).filter(counts);
                assert_eq!(scopes.filter(counts), expected, "{caller:?} in {place:?} with {file:?}");
                if let Some((client, scopes)) = entered {
                    compare_actions(random, root, &client, &caller, &scopes, place).await;
                }
            }
        }
    }
}

#[tokio::test]
async fn nobody_has_a_scope_that_nobody_has_named() {
    let random = &mut Random::new("unnamed callers");
    for number in 0..8 {
        let file = AuthFile::draw(random, number);
        let site = Site::start_with(&file.text(), Some(CertificateAuthority::new())).await;
        for _ in 0..16 {
            let caller = Caller::draw(random);
            for place in PLACES {
                let scopes = caller.scopes_at(&site, place).await;
                let context = format!("{caller:?} has {scopes:?} in {place:?} with {file:?}");
                assert!(!file.ignores(&caller) || scopes.is_subset(&file.anonymous), "{context}");
                if file.admits_all_accounts() {
                    continue;
                }
                for removed in caller.asked.iter().flatten() {
                    let asked = caller.asked.as_ref().map(|asked| asked - &Names::from([*removed]));
                    let fewer = Caller { asked, ..caller.clone() }.scopes_at(&site, place).await;
                    assert!(fewer.is_subset(&scopes), "{context}, and {fewer:?} without {removed}");
                }
            }
        }
    }
}

#[tokio::test]
#[ignore = "needs the released program: tests/run --long updates"]
async fn upgrade_gives_nobody_a_new_scope() {
    let random = &mut Random::new("upgraded callers");
    let release = released_binary();
    for number in 0..24 {
        let file = AuthFile::draw(random, number);
        let start = async |program| Site::start_program(program, &file.text(), Some(CertificateAuthority::new())).await;
        let [before, after] = [start(Some(release.clone())).await, start(None).await];
        for _ in 0..24 {
            let caller = Caller::draw(random);
            for place in PLACES {
                let [had, has] = [caller.scopes_at(&before, place).await, caller.scopes_at(&after, place).await];
                assert!(has.is_subset(&had), "{caller:?} had {had:?} and has {has:?} in {place:?} with {file:?}");
            }
        }
    }
}

#[tokio::test]
async fn certificates_share_an_identity_only_if_they_have_the_same_names() {
    let random = &mut Random::new("certificates");
    let site = Site::start_with("anonymous = ['znode:write']", Some(CertificateAuthority::new())).await;
    // Texts that would spell other names without their escapes.
    let texts = ["a", "b", "a+DNS=b", "a+URI=b", r"a\", "URI=a", "10.0.0.1"];
    let mut owners = BTreeMap::new();
    for _ in 0..150 {
        let names: Vec<SanType> = (0..random.between(1, 3))
            .map(|_| {
                let text = one(random, &texts);
                let kind = one(random, &[SanType::URI, SanType::DnsName, SanType::Rfc822Name]);
                let unusual =
                    [SanType::IpAddress([10, 0, 0, 1].into()), SanType::OtherName((vec![1, 2, 3], text.into()))];
                if random.between(0, 5) == 0 { one(random, &unusual) } else { kind(text.try_into().unwrap()) }
            })
            .collect();
        let mut subject = DistinguishedName::new();
        let common_name = some(random, &texts, 3).pop_first();
        common_name.into_iter().for_each(|name| subject.push(DnType::CommonName, name));
        let owner = common_name.ok_or_else(|| BTreeSet::from_iter(names.iter().map(|name| format!("{name:?}"))));
        let client = site.certified(subject, names);
        let caller = client.caller().await.unwrap();
        let [_address, identity] = caller.identities() else { panic!("{caller:?}") };
        assert_eq!(*owners.entry(identity.id.clone()).or_insert(owner.clone()), owner, "{identity}");
        assert_eq!(identity.id.starts_with("CN="), owner.is_ok(), "{identity}");
        // An ACL can name it.
        client
            .create(format!("/{}", random.next()), "")
            .acl(format!("{identity}:r").parse::<Acl>().unwrap())
            .await
            .unwrap();
    }
    assert_eq!(BTreeSet::from_iter(owners.values()).len(), owners.len(), "{owners:?}");
}
