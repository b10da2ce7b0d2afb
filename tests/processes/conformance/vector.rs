//! `Case`: a conformance vector, parsed from its file.

use std::fs;
use std::path::Path;

use serde::Deserialize;
use serde_json::{Map, Value};

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct VectorFile {
    #[serde(rename = "about")]
    _about: String,
    cases: Vec<Case>,
}

/// An independent sequence of steps.
#[derive(Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Case {
    pub(super) name: String,
    #[serde(default = "all_apis")]
    pub(super) apis: Vec<String>,
    pub(super) steps: Vec<Step>,
}

/// An operation and its expected result.
#[derive(Clone, Deserialize)]
pub(super) struct Step {
    pub(super) op: String,
    pub(super) expect: Option<Value>,
    pub(super) error: Option<String>,
    pub(super) error_path: Option<Value>,
    #[serde(default)]
    pub(super) capture: Map<String, Value>,
    #[serde(default = "all_apis")]
    pub(super) apis: Vec<String>,
    /// All other fields of the step.
    #[serde(flatten)]
    pub(super) arguments: Map<String, Value>,
}

impl Case {
    pub(super) fn is_for(&self, api: &str) -> bool {
        self.apis.iter().any(|name| name == api)
    }

    pub(super) fn steps_for<'a>(&'a self, api: &'a str) -> impl Iterator<Item = &'a Step> {
        self.steps.iter().filter(move |step| step.apis.iter().any(|name| name == api))
    }
}

fn all_apis() -> Vec<String> {
    ["unary", "channel", "rest"].map(str::to_owned).to_vec()
}

/// Loads all cases, named `file/case` and ordered by file.
pub(super) fn load() -> Vec<Case> {
    let dir = Path::new(env!("CARGO_MANIFEST_DIR")).join("../conformance");
    let mut files: Vec<_> =
        fs::read_dir(dir).expect("the vectors exist").map(|entry| entry.expect("a file").path()).collect();
    // `names.json` has names of znodes, for the clients' own tests.
    files.retain(|path| path.extension().is_some_and(|extension| extension == "json") && !path.ends_with("names.json"));
    files.sort();
    let mut cases = Vec::new();
    for path in files {
        let text = fs::read_to_string(&path).expect("a file of vectors is text");
        let file: VectorFile =
            serde_json::from_str(&text).unwrap_or_else(|error| panic!("{}: {error}", path.display()));
        let file_name = path.file_stem().expect("a file has a name").to_string_lossy().into_owned();
        cases.extend(file.cases.into_iter().map(|case| Case { name: format!("{file_name}/{}", case.name), ..case }));
    }
    assert!(!cases.is_empty(), "there are no vectors");
    cases
}
