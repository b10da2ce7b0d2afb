//! Variables, and the comparison of results with expectations.

use std::collections::BTreeMap;

use serde_json::Value;

/// The captured variables of a case.
pub(super) type Variables = BTreeMap<String, Value>;

/// Replaces the variables in `value`.
pub(super) fn substitute(value: &Value, variables: &Variables) -> Value {
    match value {
        Value::String(text) => substitute_text(text, variables),
        Value::Array(items) => items.iter().map(|item| substitute(item, variables)).collect(),
        Value::Object(fields) => {
            fields.iter().map(|(name, value)| (name.clone(), substitute(value, variables))).collect()
        }
        other => other.clone(),
    }
}

fn substitute_text(text: &str, variables: &Variables) -> Value {
    if let Some(value) = text.strip_prefix('$').and_then(|name| variables.get(name)) {
        return value.clone();
    }
    let mut substituted = String::new();
    let mut rest = text;
    while let Some((before, after)) = rest.split_once('$') {
        substituted.push_str(before);
        let braced = after.strip_prefix('{').and_then(|after| after.split_once('}'));
        let (name, after) = braced.unwrap_or_else(|| {
            let end = after.find(|c: char| !c.is_ascii_alphanumeric() && c != '_').unwrap_or(after.len());
            after.split_at(end)
        });
        match &variables.get(name).unwrap_or_else(|| panic!("no variable ${name} in {text:?}")) {
            Value::String(value) => substituted.push_str(value),
            value => substituted.push_str(&value.to_string()),
        }
        rest = after;
    }
    substituted.push_str(rest);
    Value::String(substituted)
}

/// Returns the part of a result at a position such as `children.0.name`. Numbers are indices in lists.
pub(super) fn find_part<'a>(value: &'a Value, pointer: &str) -> Option<&'a Value> {
    pointer.split('.').try_fold(value, |value, field| match field.parse::<usize>() {
        Ok(index) => value.get(index),
        Err(_) => value.get(field),
    })
}

/// Compares a result with its expectation. The error describes the difference.
pub(super) fn check(expected: &Value, actual: Option<&Value>) -> Result<(), String> {
    if let Value::Object(fields) = expected
        && let Some((rule, operand)) = fields.iter().next()
        && rule.starts_with('$')
    {
        return check_rule(rule, operand, actual);
    }
    let Some(actual) = actual else { return Err(format!("is missing, expected {expected}")) };
    match (expected, actual) {
        (Value::Object(fields), Value::Object(_)) => fields.iter().try_for_each(|(name, expected)| {
            check(expected, actual.get(name)).map_err(|difference| format!(".{name} {difference}"))
        }),
        (Value::Array(expected), Value::Array(actual)) if expected.len() == actual.len() => {
            let mut pairs = expected.iter().zip(actual).enumerate();
            pairs.try_for_each(|(index, (expected, actual))| {
                check(expected, Some(actual)).map_err(|difference| format!("[{index}] {difference}"))
            })
        }
        _ if expected == actual => Ok(()),
        _ => Err(format!("is {actual}, expected {expected}")),
    }
}

fn check_rule(rule: &str, operand: &Value, actual: Option<&Value>) -> Result<(), String> {
    let holds = match (rule, actual) {
        ("$absent", actual) => actual.is_none(),
        ("$any", actual) => actual.is_some(),
        ("$above", Some(actual)) => actual.as_i64().unwrap_or(i64::MIN) > operand.as_i64().unwrap_or(i64::MAX),
        ("$not", actual) => check(operand, actual).is_err(),
        ("$set", Some(Value::Array(actual))) => matches_in_any_order(operand.as_array().expect("a list"), actual),
        ("$above" | "$set", _) => false,
        _ => panic!("unknown rule {rule}"),
    };
    if holds { Ok(()) } else { Err(format!("is {actual:?}, expected {rule} {operand}")) }
}

fn matches_in_any_order(expected: &[Value], actual: &[Value]) -> bool {
    let mut remaining: Vec<&Value> = actual.iter().collect();
    let all_found = expected.iter().all(|expected| {
        let found = remaining.iter().position(|actual| check(expected, Some(actual)).is_ok());
        found.map(|index| remaining.swap_remove(index)).is_some()
    });
    all_found && remaining.is_empty()
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn results_are_compared_by_rules() {
        let holds = |expected: Value, actual: Value| check(&expected, Some(&actual)).is_ok();
        assert!(holds(json!({"a": 1}), json!({"a": 1, "b": 2})));
        assert!(!holds(json!({"a": 1}), json!({"b": 2})));
        assert!(!holds(json!([1]), json!([1, 2])));
        assert!(holds(json!({"a": {"$absent": true}}), json!({"b": 1})));
        assert!(!holds(json!({"a": {"$absent": true}}), json!({"a": null})));
        assert!(holds(json!({"$above": 1}), json!(2)) && !holds(json!({"$above": 2}), json!(2)));
        assert!(holds(json!({"$not": 3}), json!(2)) && !holds(json!({"$not": 2}), json!(2)));
        assert!(holds(json!({"$set": [2, 1]}), json!([1, 2])) && !holds(json!({"$set": [1, 1]}), json!([1, 2])));
        assert!(!holds(json!(null), json!("")));
    }

    #[test]
    fn variables_are_replaced_in_values_and_text() {
        let variables = Variables::from([("root".into(), json!("/r")), ("z".into(), json!(7))]);
        let substituted = substitute(&json!({"path": "$root/a", "zxid": "$z", "text": "${z}0"}), &variables);
        assert_eq!(substituted, json!({"path": "/r/a", "zxid": 7, "text": "70"}));
    }
}
