//! Requests each operation of the OpenAPI document from a server and from a separate gateway, with and without a token.
//! No request may cause a panic or the status 500.

use std::sync::LazyLock;

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_encode};
use serde_json::{Value, json};

use crate::choices::Choices;
use crate::deployment::{Caller, Deployment, with_deployment};
use crate::envelope::{Envelope, Version};
use crate::hits;
use crate::json::Schemas;

const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'/').remove(b'.').remove(b',');

const VERSIONS: [Version; 5] = [Version::Http2, Version::Http2, Version::Http2, Version::Http11, Version::Http10];

static DOCUMENT: LazyLock<Value> = LazyLock::new(|| {
    let mut document = serde_json::to_value(quorate_gateway::openapi()).expect("the document can be serialized");
    // The routes that the document leaves out.
    let with_one_of = |names: Vec<&str>| {
        let file = json!({"name": "file", "in": "path", "required": true, "schema": {"enum": names}});
        json!({"get": {"parameters": [file]}})
    };
    document["paths"]["/console/{file}"] = with_one_of(vec!["", "index.html", "api/watch.js"]);
    document["paths"]["/commands/{file}"] = with_one_of(quorate_zookeeper::commands::names().collect());
    document
});

static OPERATIONS: LazyLock<Vec<Operation>> = LazyLock::new(|| {
    let mut operations = Vec::new();
    for (path, item) in fields(&DOCUMENT["paths"]) {
        for (method, description) in fields(item) {
            operations.push(Operation { method: method.to_ascii_uppercase(), path, description });
        }
    }
    operations
});

struct Operation {
    method: String,
    /// With the names of parameters in braces.
    path: &'static str,
    description: &'static Value,
}

pub(super) fn seeds() -> Vec<Vec<u8>> {
    let with_each_caller = |operation| (0..Deployment::CALLERS).map(move |caller| vec![operation, caller]);
    (0..OPERATIONS.len() as u8).flat_map(with_each_caller).collect()
}

pub(super) fn run(input: &[u8]) {
    with_deployment(async |deployment| {
        let choices = &mut Choices::new(input);
        let operation = choices.pick(&OPERATIONS);
        let Caller { site, token } = deployment.choose_caller(choices);
        let address = *choices.pick(&site.http);
        let mut envelope = operation.request(&Schemas { document: &DOCUMENT, vocabulary: &site.vocabulary }, choices);
        if let Some(token) = token {
            envelope.add_header("authorization", format!("Bearer {token}"));
        }
        envelope.vary(&site.vocabulary, choices);

        let Some(response) = envelope.send(address).await else { return };
        let name = format!("{} {}", operation.method, operation.path);
        assert_ne!(response.status, 500, "{name}");
        hits::count_response(&name, (200..300).contains(&response.status), token.is_some());
    });
}

impl Operation {
    fn request(&self, schemas: &Schemas<'_>, choices: &mut Choices<'_>) -> Envelope {
        let version = *choices.pick(&VERSIONS);
        let has_session = self.path.starts_with("/v1/sessions/") != choices.one_in(4);
        let mut path = self.path.to_owned();
        let mut query = Vec::new();
        let mut headers = Vec::new();
        for parameter in self.description["parameters"].as_array().into_iter().flatten() {
            let name = parameter["name"].as_str().expect("a parameter has a name");
            let is_present = match name {
                "Quorate-Session" | "Quorate-Session-Secret" => has_session,
                _ => parameter["required"] == true || choices.one_in(5),
            };
            if !is_present {
                continue;
            }
            let meaning = if name == "id" && self.path.contains("sessions") { "session_id" } else { name };
            for text in texts_of(schemas.value(meaning, &parameter["schema"], choices)) {
                let escaped = percent_encode(text.as_bytes(), ESCAPED).to_string();
                match parameter["in"].as_str() {
                    Some("path") => path = path.replace(&format!("{{{name}}}"), escaped.trim_start_matches('/')),
                    Some("query") => query.push(format!("{name}={escaped}")),
                    _ => headers.push((name, text)),
                }
            }
        }
        if let Some(media_type) = self.choose_accepted(choices) {
            headers.push(("accept", media_type.clone()));
        }
        let mut body = Vec::new();
        if let Some((media_type, content)) = choose_content(&self.description["requestBody"], choices) {
            headers.push(("content-type", media_type.clone()));
            body = match media_type.ends_with("json") {
                true => schemas.value("", &content["schema"], choices).to_string().into_bytes(),
                false => schemas.vocabulary.bytes("data", choices),
            };
        }
        let target = if query.is_empty() { path } else { format!("{path}?{}", query.join("&")) };
        let mut envelope = Envelope::new(version, &self.method, target, choices.vary(body));
        for (name, value) in headers {
            envelope.add_header(name, value);
        }
        envelope
    }

    fn choose_accepted(&self, choices: &mut Choices<'_>) -> Option<&'static String> {
        choose_content(&self.description["responses"]["200"], choices).map(|(media_type, _)| media_type)
    }
}

/// Returns one of the media types of a request or a response, with its description.
fn choose_content<'a>(message: &'a Value, choices: &mut Choices<'_>) -> Option<(&'a String, &'a Value)> {
    let contents: Vec<_> = fields(&message["content"]).chain(fields(&message["x-other-content"])).collect();
    (!contents.is_empty()).then(|| *choices.pick(&contents))
}

fn fields(object: &Value) -> impl Iterator<Item = (&String, &Value)> {
    object.as_object().into_iter().flatten()
}

/// A parameter with an array occurs once for each element.
fn texts_of(value: Value) -> Vec<String> {
    match value {
        Value::String(text) => vec![text],
        Value::Array(elements) => elements.into_iter().flat_map(texts_of).collect(),
        other => vec![other.to_string()],
    }
}
