//! The committed OpenAPI document is current and has what tools need.

use std::path::PathBuf;

use serde_json::Value;

use super::*;

/// Environment variable that makes the test write the document before it compares.
const WRITE: &str = "QUORATE_WRITE_OPENAPI";

fn document() -> Value {
    serde_json::from_slice(&json()).unwrap()
}

fn each_operation(document: &Value, mut visit: impl FnMut(&str, &str, &Value)) {
    for (path, item) in document["paths"].as_object().unwrap() {
        for (method, operation) in item.as_object().unwrap() {
            visit(path, method, operation);
        }
    }
}

#[test]
fn committed_document_is_current() {
    let file = PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("../openapi/quorate.yaml");
    let generated = openapi().to_yaml().unwrap();
    if std::env::var_os(WRITE).is_some() {
        std::fs::write(&file, &generated).unwrap();
    }
    let checked_in = std::fs::read_to_string(&file).unwrap_or_default();
    assert!(
        checked_in == generated,
        "openapi/quorate.yaml is outdated: update it with {WRITE}=1 cargo test -p quorate-gateway openapi"
    );
}

#[test]
fn every_operation_is_fully_described() {
    let document = document();
    let mut ids = Vec::new();
    each_operation(&document, |path, method, operation| {
        let place = format!("{method} {path}");
        ids.push(operation["operationId"].as_str().unwrap_or_else(|| panic!("{place} has no id")).to_owned());
        assert!(operation["summary"].as_str().is_some_and(|summary| !summary.is_empty()), "{place} has no summary");
        assert_eq!(operation["tags"].as_array().map(Vec::len), Some(1), "{place}");
        for parameter in operation["parameters"].as_array().into_iter().flatten() {
            let name = parameter["name"].as_str().unwrap();
            let described = parameter["description"].as_str().is_some_and(|text| !text.is_empty());
            assert!(described, "{place}: {name} is not described");
            let in_path = parameter["in"] == "path";
            assert_eq!(path.contains(&format!("{{{name}}}")), in_path, "{place}: {name}");
            assert!(!in_path || parameter["required"] == true, "{place}: {name}");
        }
        for name in path.split('{').skip(1).filter_map(|rest| rest.split('}').next()) {
            let mut parameters = operation["parameters"].as_array().unwrap().iter();
            assert!(parameters.any(|parameter| parameter["name"] == name), "{place} does not describe {name}");
        }
        for (status, response) in operation["responses"].as_object().unwrap() {
            assert!(response["headers"]["Quorate-Zxid"].is_object(), "{place} {status}");
            if status == "default" || status.starts_with(['4', '5']) {
                let content = if path == "/metrics" { media_types::OTHER_CONTENT } else { "content" };
                let is_problem = response[content]["application/problem+json"].is_object();
                assert!(is_problem || method == "head", "{place} {status} has no problem document");
            }
        }
    });
    let count = ids.len();
    ids.sort_unstable();
    ids.dedup();
    assert_eq!(ids.len(), count, "operation ids are distinct");
}

#[test]
fn operations_that_may_need_a_token_describe_its_errors() {
    let document = document();
    assert_eq!(document["security"], serde_json::json!([{}, { BEARER_AUTH: [] }]));
    assert_eq!(document["components"]["securitySchemes"][BEARER_AUTH]["scheme"], "bearer");
    each_operation(&document, |path, method, operation| {
        let place = format!("{method} {path}");
        let needs_no_token = operation["security"].as_array().is_some_and(Vec::is_empty);
        assert_eq!(needs_no_token, OPEN_PATHS.contains(&path), "{place}");
        for status in ["401", "403"] {
            let headers = &operation["responses"][status]["headers"];
            assert_eq!(headers["WWW-Authenticate"].is_object(), !needs_no_token, "{place} {status}");
            assert_eq!(headers.get("ETag"), None, "{place} {status}");
        }
    });
}

#[test]
fn znode_responses_describe_stat_headers() {
    let document = document();
    let listed = |method: &str, status: &str, name: &str| {
        document["paths"][ZNODES][method]["responses"][status]["headers"][name].is_object()
    };
    for (method, status) in [("get", "200"), ("get", "304"), ("head", "200"), ("put", "204"), ("post", "201")] {
        for name in ["ETag", "Quorate-Stat-Czxid", "Quorate-Stat-Ctime-Ms", "Quorate-Stat-Ephemeral-Owner"] {
            assert!(listed(method, status, name), "{method} {status}: {name}");
        }
    }
    assert!(listed("put", "200", "Preference-Applied") && !listed("get", "200", "Preference-Applied"));
    assert!(!listed("delete", "204", "ETag") && !listed("put", "default", "ETag"));
}

#[test]
fn paths_have_no_wildcard_and_references_resolve() {
    let document = document();
    assert!(document["paths"].as_object().unwrap().keys().all(|path| !path.contains('*')));
    assert_eq!(document["info"]["license"]["identifier"], "Apache-2.0");
    let text = document.to_string();
    for reference in text.split("\"$ref\":\"#").skip(1).filter_map(|rest| rest.split('"').next()) {
        assert!(document.pointer(reference).is_some(), "{reference}");
    }
}

#[test]
fn other_media_types_are_shown_to_readers_but_not_to_generators() {
    let document = document();
    let content = document["paths"]["/v1/watch"]["get"]["responses"]["200"]["content"].as_object().unwrap();
    assert_eq!(content.keys().collect::<Vec<_>>(), ["application/json"]);
    assert!(docs::render_page(&document).contains("<p><code>application/x-ndjson</code>"));
}
