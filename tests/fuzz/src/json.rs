//! `Schemas`: makes JSON values from the schemas of the OpenAPI document.

use serde_json::{Map, Value, json};

use crate::choices::Choices;
use crate::vocabulary::Vocabulary;

pub(crate) struct Schemas<'a> {
    pub(crate) document: &'a Value,
    pub(crate) vocabulary: &'a Vocabulary,
}

impl Schemas<'_> {
    /// Returns a value for the property or parameter `name`, which usually fits the schema.
    pub(crate) fn value(&self, name: &str, schema: &Value, choices: &mut Choices<'_>) -> Value {
        if let Some(pointer) = schema["$ref"].as_str().and_then(|reference| reference.strip_prefix('#')) {
            return self.value(name, self.document.pointer(pointer).expect("the schema exists"), choices);
        }
        if choices.one_in(64) {
            let others = [Value::Null, json!(-1), json!(1e300), json!(0.5), json!(""), json!([[]]), json!({"": {}})];
            return choices.pick(&others).clone();
        }
        if let Some(alternatives) = schema["oneOf"].as_array().or(schema["anyOf"].as_array()) {
            return self.value(name, choices.pick(alternatives), choices);
        }
        if let Some(parts) = schema["allOf"].as_array() {
            return parts.iter().map(|part| self.value(name, part, choices)).reduce(merge).unwrap_or_default();
        }
        if let Some(values) = schema["enum"].as_array() {
            return choices.pick(values).clone();
        }
        if !schema["example"].is_null() && choices.one_in(3) {
            return schema["example"].clone();
        }
        // The second type is `null`.
        match schema["type"].as_str().or(schema["type"][0].as_str()) {
            Some("boolean") => (!choices.one_in(3)).into(),
            Some("integer" | "number") => self.vocabulary.number(name, choices).into(),
            Some("array") => {
                (0..(1 + choices.below(5)) % 5).map(|_| self.value(name, &schema["items"], choices)).collect()
            }
            Some("object") => self.object(schema, choices).into(),
            _ => String::from_utf8_lossy(&self.vocabulary.text(name, choices)).into(),
        }
    }

    fn object(&self, schema: &Value, choices: &mut Choices<'_>) -> Map<String, Value> {
        let mut object = Map::new();
        for (name, property) in schema["properties"].as_object().into_iter().flatten() {
            let is_required = schema["required"].as_array().is_some_and(|names| names.contains(&json!(name)));
            let is_present = if is_required { !choices.one_in(32) } else { choices.one_in(3) };
            if is_present {
                object.insert(name.clone(), self.value(name, property, choices));
            }
        }
        object
    }
}

fn merge(first: Value, second: Value) -> Value {
    match (first, second) {
        (Value::Object(first), Value::Object(second)) => first.into_iter().chain(second).collect(),
        (first, _) => first,
    }
}
