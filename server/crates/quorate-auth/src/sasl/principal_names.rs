//! `PrincipalNames`: the name that a principal of Kerberos has in ACLs and grants, as in ZooKeeper (`KerberosName`).

use std::sync::LazyLock;

use quorate_types::limits::ACL_ID_BYTES_MAX;
use regex_lite::{Captures, Regex};

/// `NAME@REALM` or `NAME/HOST@REALM`, without escaped characters.
static PRINCIPAL: LazyLock<Regex> = LazyLock::new(|| pattern(r"^([^/@\\]+)(?:/([^/@\\]+))?@([^/@\\]+)$"));

/// `DEFAULT`, or `RULE:[PARTS:FORMAT](FILTER)s/FROM/TO/g`, in which the filter and the substitution are optional.
static RULE: LazyLock<Regex> =
    LazyLock::new(|| pattern(r"^\s*(?:DEFAULT|RULE:\[(\d+):([^\]]*)\](?:\(([^)]*)\))?(?:s/([^/]*)/([^/]*)/(g)?)?)"));

/// `$1` in a format.
static PART: LazyLock<Regex> = LazyLock::new(|| pattern(r"\$(\d*)"));

/// In the new text of a substitution in Java: an escaped character, or the number of a group.
static REFERENCE: LazyLock<Regex> = LazyLock::new(|| pattern(r"\\(.)|\$(\d)"));

/// In a pattern of Java: an escaped backslash, or a text without special characters.
static QUOTED: LazyLock<Regex> = LazyLock::new(|| pattern(r"\\\\|\\Q(.*?)(?:\\E|$)"));

const NO_DEFAULT_REALM: &str = "host and realm are removed only from principals of the default realm, which is \
                                unknown: set default_realm in krb5.conf, or -Djava.security.krb5.realm";

/// Start of the principal of a client that has proven nothing to the KDC (RFC 8062).
const ANONYMOUS: &str = "WELLKNOWN/ANONYMOUS@";

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct PrincipalNames {
    /// `security.auth_to_local`; `None` for `DEFAULT`.
    pub rules: Option<String>,
    /// `java.security.krb5.realm`, which replaces the default realm of the host.
    pub default_realm: Option<String>,
    /// `kerberos.removeHostFromPrincipal`
    pub removes_host: bool,
    /// `kerberos.removeRealmFromPrincipal`
    pub removes_realm: bool,
}

enum Rule {
    /// A principal of the default realm keeps its name.
    Default,
    Format {
        /// 1 for principals without a host, 2 for those with one.
        parts: usize,
        /// `$0` is the realm, `$1` the name, `$2` the host.
        format: String,
        filter: Option<Regex>,
        substitution: Option<Substitution>,
    },
}

struct Substitution {
    from: Regex,
    to: String,
    is_global: bool,
}

impl PrincipalNames {
    /// # Errors
    /// Names an invalid rule.
    pub fn check(&self) -> Result<(), String> {
        self.parse_rules().map(drop)
    }

    /// Returns the name of a principal. If no rule gives it a name without `/` and `@`, it keeps all its parts.
    ///
    /// # Errors
    /// If a rule is invalid or lacks the default realm, or no ACL can name the principal.
    pub(crate) fn name(&self, principal: &str, default_realm: Option<&str>) -> Result<String, String> {
        if principal.starts_with(ANONYMOUS) {
            return Err("an anonymous ticket proves no principal".to_owned());
        }
        let unfit = || format!("no ACL can name {principal:?}: use a principal NAME@REALM or NAME/HOST@REALM");
        let found = PRINCIPAL.captures(principal).ok_or_else(unfit)?;
        let host = found.get(2).map(|host| host.as_str());
        let realm = &found[3];
        let parts: Vec<&str> = [realm, &found[1]].into_iter().chain(host).collect();
        let mut short = None;
        let default_realm = self.default_realm.as_deref().or(default_realm);
        for rule in self.parse_rules()? {
            // A name that is too long would be stored in ACLs, and match none of the existing ones.
            if matches!(rule, Rule::Default) && default_realm.is_none() && (self.removes_host || self.removes_realm) {
                return Err(NO_DEFAULT_REALM.to_owned());
            }
            short = rule.apply(&parts, default_realm);
            if short.is_some() {
                break;
            }
        }
        let name = match short.filter(|short| !short.is_empty() && !short.contains(['/', '@'])) {
            Some(short) => {
                let host = if self.removes_host { None } else { host.map(|host| format!("/{host}")) };
                let realm = (!self.removes_realm).then(|| format!("@{realm}"));
                [Some(short), host, realm].into_iter().flatten().collect()
            }
            None => principal.to_owned(),
        };
        if "sasl".len() + name.len() > ACL_ID_BYTES_MAX { Err(unfit()) } else { Ok(name) }
    }

    fn parse_rules(&self) -> Result<Vec<Rule>, String> {
        let mut rules = Vec::new();
        let mut rest = self.rules.as_deref().unwrap_or("DEFAULT").trim();
        while !rest.is_empty() {
            let invalid = |reason: &str| format!("security.auth_to_local is invalid at {rest:?}: {reason}");
            let found = RULE.captures(rest).ok_or_else(|| invalid("write DEFAULT or RULE:[N:FORMAT](FILTER)s/A/B/"))?;
            rules.push(Rule::new(&found).map_err(|reason| invalid(&reason))?);
            rest = rest[found[0].len()..].trim_start();
        }
        Ok(rules)
    }
}

impl Rule {
    fn new(found: &Captures<'_>) -> Result<Rule, String> {
        let text = |index: usize| found.get(index).map(|group| group.as_str());
        let Some(format) = text(2) else { return Ok(Rule::Default) };
        let parts = found[1].parse::<usize>().map_err(|error| error.to_string())?;
        if let Some(part) = PART.captures_iter(format).find(|part| !part[1].parse().is_ok_and(|n: usize| n <= parts)) {
            return Err(format!("{} is not one of $0 to ${parts}", &part[0]));
        }
        let compile = |text: String| Regex::new(&text).map_err(|error| error.to_string());
        let filter = text(3).map(|filter| compile(format!("^(?:{})$", unquote(filter)))).transpose()?;
        let reference = |found: &Captures<'_>| match found.get(1) {
            Some(escaped) => escaped.as_str().replace('$', "$$"),
            None => format!("${{{}}}", &found[2]),
        };
        let to = REFERENCE.replace_all(text(5).unwrap_or_default(), reference).into_owned();
        let from = text(4).map(unquote).map(compile).transpose()?;
        let substitution = from.map(|from| Substitution { from, to, is_global: text(6).is_some() });
        Ok(Rule::Format { parts, format: format.to_owned(), filter, substitution })
    }

    /// `values` are the realm, the name, and the host if there is one.
    fn apply(&self, values: &[&str], default_realm: Option<&str>) -> Option<String> {
        let Rule::Format { parts, format, filter, substitution } = self else {
            return (default_realm == Some(values[0])).then(|| values[1].to_owned());
        };
        if *parts != values.len() - 1 {
            return None;
        }
        let value = |part: &Captures<'_>| values[part[1].parse::<usize>().expect("the format is checked")];
        let text = PART.replace_all(format, value);
        if filter.as_ref().is_some_and(|filter| !filter.is_match(&text)) {
            return None;
        }
        let Some(Substitution { from, to, is_global }) = substitution else { return Some(text.into_owned()) };
        // The limit 0 means all.
        Some(from.replacen(&text, usize::from(!is_global), to.as_str()).into_owned())
    }
}

/// Replaces `\Q..\E`, which only Java has.
fn unquote(pattern: &str) -> String {
    let escape = |found: &Captures<'_>| match found.get(1) {
        Some(quoted) => regex_lite::escape(quoted.as_str()),
        None => found[0].to_owned(),
    };
    QUOTED.replace_all(pattern, escape).into_owned()
}

fn pattern(text: &str) -> Regex {
    Regex::new(text).expect("the pattern is valid")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn name(rules: &str, principal: &str) -> Result<String, String> {
        let rules = Some(rules.to_owned());
        let default_realm = Some("HERE".to_owned());
        PrincipalNames { rules, default_realm, removes_host: true, removes_realm: true }.name(principal, Some("THERE"))
    }

    #[test]
    fn host_and_realm_are_removed_only_if_a_rule_applies() {
        for (removes_host, removes_realm, expected) in
            [(false, false, "a/b@HERE"), (true, false, "a@HERE"), (false, true, "a/b"), (true, true, "a")]
        {
            let names = PrincipalNames { rules: None, default_realm: None, removes_host, removes_realm };
            assert_eq!(names.name("a/b@HERE", Some("HERE")).unwrap(), expected);
            assert_eq!(names.name("a/b@THERE", Some("HERE")).unwrap(), "a/b@THERE");
            let without_realm = if expected == "a/b@HERE" { Ok(expected) } else { Err(NO_DEFAULT_REALM) };
            assert_eq!(names.name("a/b@HERE", None).as_deref().map_err(String::as_str), without_realm);
        }
    }

    #[test]
    fn first_rule_that_applies_gives_the_name() {
        let rules = r"RULE:[2:$1@$0](rs@.*|hm@HERE)s/.*/hbase/ RULE:[1:$1@$0](.*@CORP\.COM)s/@.*//DEFAULT";
        for (principal, expected) in [
            ("rs/b@THERE", "hbase"),
            ("hm/b@HERE", "hbase"),
            ("hm/b@HERE.TOO", "hm/b@HERE.TOO"),
            ("rs@HERE", "rs"),
            ("bob@CORP.COM", "bob"),
            ("bob@CORPxCOM", "bob@CORPxCOM"),
        ] {
            assert_eq!(name(rules, principal).unwrap(), expected, "{principal}");
        }
    }

    #[test]
    fn substitutions_are_those_of_java() {
        for (rule, expected) in [
            ("RULE:[2:$2$1]", "x.y.zab"),
            (r"RULE:[2:$2]s/\./-/", "x-y.z"),
            (r"RULE:[2:$2]s/\./-/g", "x-y-z"),
            (r"RULE:[2:$1]s/(a)(b)/$2_$1\$\x/", "b_a$x"),
            (r"RULE:[2:$2](\Qx.y.z)s/\Q.\E.|\\Q//g", "x"),
            (r"RULE:[2:$2](\Qx...z\E) DEFAULT", "ab"),
            ("RULE:[2:$1@$0] DEFAULT", "ab/x.y.z@HERE"),
            ("RULE:[2:$1]s/.*//", "ab/x.y.z@HERE"),
        ] {
            assert_eq!(name(rule, "ab/x.y.z@HERE").unwrap(), expected, "{rule}");
        }
    }

    #[test]
    fn invalid_rules_refuse_all_principals() {
        for (rules, expected) in [
            ("DEFAULT RULE:[1:$1]s/a/b//L", "at \"/L\": write DEFAULT or RULE"),
            ("DEFAULT RULE:[1:$2]", "$2 is not one of $0 to $1"),
            ("RULE:[1:$x]", "$ is not one of"),
            ("RULE:[1:$1]([)", "is invalid at"),
        ] {
            let error = name(rules, "a@HERE").unwrap_err();
            assert!(error.contains(expected), "{error}");
        }
    }

    #[test]
    fn principals_that_could_pass_for_others_are_refused() {
        let long = format!("{}@HERE", "a".repeat(ACL_ID_BYTES_MAX));
        for principal in ["a/b/c@HERE", r"a\@HERE@THERE", r"a\/b@HERE", "/b@HERE", "WELLKNOWN/ANONYMOUS@HERE", &long] {
            assert!(name("DEFAULT", principal).is_err(), "{principal}");
        }
    }
}
