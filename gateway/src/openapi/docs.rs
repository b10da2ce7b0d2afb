//! `/docs`: the OpenAPI document as one self-contained page, without scripts or external resources.

use std::fmt::Write;

use serde_json::{Map, Value};

use super::media_types::OTHER_CONTENT;
use crate::html::Escaped;

const STYLE: &str = "\
body{font:16px/1.5 system-ui,sans-serif;margin:2em auto;max-width:60em;padding:0 1em}\
code,pre{font:14px/1.4 ui-monospace,monospace;background:#8881;border-radius:3px;padding:.1em .3em}\
pre{overflow:auto;padding:.6em}table{border-collapse:collapse;width:100%}\
td,th{text-align:left;vertical-align:top;border-bottom:1px solid #8884;padding:.3em .6em .3em 0}\
details{border:1px solid #8884;border-radius:5px;margin:.5em 0;padding:.4em .8em}summary{cursor:pointer}\
summary b{display:inline-block;min-width:4.5em}:root{color-scheme:light dark}";

/// Content security policy of the page, which allows only the page's own style.
pub(crate) const POLICY: &str = "default-src 'none'; style-src 'unsafe-inline'; base-uri 'none'; form-action 'none'";

/// Renders `document` as a page.
pub(crate) fn render_page(document: &Value) -> String {
    let mut page = Page { document, html: String::new() };
    // The routes come first, because a reader looks for them. The rest of the description follows them.
    let description = text(&document["info"]["description"]);
    let (introduction, conventions) = description.split_once("\n\n").unwrap_or((description, ""));
    page.write_head(introduction);
    for tag in document["tags"].as_array().into_iter().flatten() {
        page.write_tag(tag);
    }
    page.write_line("<h2 id=\"conventions\">Conventions</h2>");
    page.write_prose(conventions);
    page.write_line("<h2>Schemas</h2>");
    for (name, schema) in fields(&document["components"]["schemas"]) {
        page.write_schema(name, schema);
    }
    page.write_line("</html>");
    page.html
}

struct Page<'a> {
    document: &'a Value,
    html: String,
}

impl Page<'_> {
    fn write_line(&mut self, html: &str) {
        self.html.push_str(html);
        self.html.push('\n');
    }

    fn write(&mut self, arguments: std::fmt::Arguments<'_>) {
        self.html.write_fmt(arguments).expect("writing to a string succeeds");
    }

    fn write_head(&mut self, introduction: &str) {
        let info = &self.document["info"];
        self.write_line("<!doctype html><html lang=en><meta charset=utf-8>");
        self.write_line("<meta name=viewport content=\"width=device-width\">");
        self.write(format_args!("<title>{0}</title><style>{STYLE}</style><h1>{0} ", Escaped(text(&info["title"]))));
        self.write(format_args!("<small>{}</small></h1>\n", Escaped(text(&info["version"]))));
        self.write_prose(introduction);
        self.write_line("<p>Open a route to see its parameters and responses.");
        self.write_line("The <a href=\"#conventions\">conventions</a> below the routes apply to all of them.");
        // Relative, because a proxy may serve the gateway below another path.
        self.write_line("For programs, the same is in <a href=\"openapi.json\">/openapi.json</a>.</p>");
    }

    /// Writes the section of a tag, with the operations whose first tag it is.
    fn write_tag(&mut self, tag: &Value) {
        let name = text(&tag["name"]);
        self.write(format_args!("<h2>{}</h2>", Escaped(name)));
        self.write_prose(text(&tag["description"]));
        let document = self.document;
        for (path, item) in fields(&document["paths"]) {
            let operations = fields(item).filter(|(_, operation)| operation["tags"][0] == name);
            for (method, operation) in operations {
                self.write_operation(method, path, operation);
            }
        }
    }

    fn write_operation(&mut self, method: &str, path: &str, operation: &Value) {
        let id = text(&operation["operationId"]);
        self.write(format_args!(
            "<details id=\"{}\"><summary><b>{}</b> <code>{}</code> {}</summary>\n",
            Escaped(id),
            Escaped(&method.to_ascii_uppercase()),
            Escaped(path),
            Escaped(text(&operation["summary"])),
        ));
        self.write_prose(text(&operation["description"]));
        if let Some(parameters) = operation["parameters"].as_array().filter(|parameters| !parameters.is_empty()) {
            self.write_line("<h4>Parameters</h4><table>");
            for parameter in parameters {
                self.write_parameter(parameter);
            }
            self.write_line("</table>");
        }
        if operation["requestBody"].is_object() {
            self.write_line("<h4>Body</h4>");
            self.write_prose(text(&operation["requestBody"]["description"]));
            self.write_contents(&operation["requestBody"]);
        }
        self.write_line("<h4>Responses</h4>");
        for (status, response) in fields(&operation["responses"]) {
            self.write(format_args!("<p><b>{}</b> ", Escaped(status)));
            self.write(format_args!("{}</p>\n", Inline(text(&response["description"]))));
            self.write_contents(response);
            self.write_headers(&response["headers"]);
        }
        self.write_line("</details>");
    }

    fn write_parameter(&mut self, parameter: &Value) {
        let required = if parameter["required"] == true { ", required" } else { "" };
        self.write(format_args!(
            "<tr><td><code>{}</code><br><small>{}{required}</small><td>{}",
            Escaped(text(&parameter["name"])),
            Escaped(text(&parameter["in"])),
            Inline(text(&parameter["description"])),
        ));
        let example = &parameter["example"];
        if !example.is_null() {
            let example = example.as_str().map_or_else(|| example.to_string(), str::to_owned);
            self.write(format_args!(" <small>e.g. <code>{}</code></small>", Escaped(&example)));
        }
        self.write_line("");
    }

    /// Writes the media types with their schemas and examples.
    fn write_contents(&mut self, body: &Value) {
        for (media_type, content) in fields(&body["content"]).chain(fields(&body[OTHER_CONTENT])) {
            self.write(format_args!("<p><code>{}</code> {}</p>\n", Escaped(media_type), TypeLabel(&content["schema"])));
            if !content["example"].is_null() {
                self.write_example(&content["example"]);
            }
        }
    }

    fn write_headers(&mut self, headers: &Value) {
        if fields(headers).next().is_none() {
            return;
        }
        self.write_line("<details><summary>Headers</summary><table>");
        for (name, header) in fields(headers) {
            let description = Inline(text(&header["description"]));
            self.write(format_args!("<tr><td><code>{}</code><td>{description}\n", Escaped(name)));
        }
        self.write_line("</table></details>");
    }

    fn write_schema(&mut self, name: &str, schema: &Value) {
        self.write(format_args!("<details id=\"schema-{0}\"><summary><code>{0}</code></summary>\n", Escaped(name)));
        self.write_prose(text(&schema["description"]));
        if !schema["example"].is_null() {
            self.write_example(&schema["example"]);
        }
        if schema["allOf"].is_array() {
            self.write(format_args!("<p>{}</p>\n", TypeLabel(schema)));
        }
        let alternatives = schema["oneOf"].as_array().or(schema["anyOf"].as_array());
        for alternative in alternatives.into_iter().flatten() {
            self.write(format_args!(
                "<p>{} {}</p>\n",
                TypeLabel(alternative),
                Inline(text(&alternative["description"]))
            ));
        }
        if fields(&schema["properties"]).next().is_some() {
            self.write_line("<table>");
            for (name, property) in fields(&schema["properties"]) {
                let description = Inline(text(&property["description"]));
                self.write(format_args!(
                    "<tr><td><code>{}</code><td>{}<td>{description}\n",
                    Escaped(name),
                    TypeLabel(property)
                ));
            }
            self.write_line("</table>");
        }
        self.write_line("</details>");
    }

    fn write_example(&mut self, example: &Value) {
        let shown = example.as_str().map_or_else(|| format!("{example:#}"), str::to_owned);
        self.write(format_args!("<pre>{}</pre>\n", Escaped(&shown)));
    }

    /// Writes paragraphs, which a blank line separates in `markdown`.
    fn write_prose(&mut self, markdown: &str) {
        for paragraph in markdown.split("\n\n").filter(|paragraph| !paragraph.is_empty()) {
            self.write(format_args!("<p>{}</p>\n", Inline(paragraph)));
        }
    }
}

/// Text with the Markdown that the descriptions use: `code` and **strong** text.
struct Inline<'a>(&'a str);

impl std::fmt::Display for Inline<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        // The parts with odd indices were between two markers.
        for (index, part) in self.0.split('`').enumerate() {
            if index % 2 == 1 {
                write!(f, "<code>{}</code>", Escaped(part))?;
                continue;
            }
            for (index, part) in part.split("**").enumerate() {
                let (open, close) = if index % 2 == 1 { ("<strong>", "</strong>") } else { ("", "") };
                write!(f, "{open}{}{close}", Escaped(part))?;
            }
        }
        Ok(())
    }
}

/// A short description of a schema, with a link if it has a name.
struct TypeLabel<'a>(&'a Value);

impl std::fmt::Display for TypeLabel<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let schema = self.0;
        if let Some(name) = text(&schema["$ref"]).strip_prefix("#/components/schemas/") {
            return write!(f, "<a href=\"#schema-{0}\">{0}</a>", Escaped(name));
        }
        for combined in ["allOf", "oneOf", "anyOf"] {
            if let Some(parts) = schema[combined].as_array() {
                let separator = if combined == "allOf" { " and " } else { " or " };
                for (index, part) in parts.iter().enumerate() {
                    write!(f, "{}{}", if index > 0 { separator } else { "" }, TypeLabel(part))?;
                }
                return Ok(());
            }
        }
        if let Some(values) = schema["enum"].as_array() {
            for (index, value) in values.iter().enumerate() {
                write!(f, "{}<code>{}</code>", if index > 0 { " " } else { "" }, Escaped(&value.to_string()))?;
            }
            return Ok(());
        }
        match &schema["type"] {
            Value::String(kind) if kind == "array" => write!(f, "list of {}", TypeLabel(&schema["items"])),
            Value::String(kind) => write!(f, "{}", Escaped(kind)),
            Value::Array(kinds) => {
                let kinds: Vec<&str> = kinds.iter().map(text).collect();
                write!(f, "{}", Escaped(&kinds.join(" or ")))
            }
            _ => Ok(()),
        }
    }
}

fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

/// Returns the fields of an object; none for any other value.
fn fields(value: &Value) -> impl Iterator<Item = (&str, &Value)> {
    value.as_object().into_iter().flat_map(Map::iter).map(|(name, value)| (name.as_str(), value))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::openapi;

    #[test]
    fn page_has_every_operation_and_schema() {
        let document: Value = serde_json::from_slice(&openapi::json()).unwrap();
        let page = render_page(&document);
        for (path, item) in fields(&document["paths"]) {
            for (_, operation) in fields(item) {
                let id = format!("<details id=\"{}\">", text(&operation["operationId"]));
                assert!(page.contains(&id) && page.contains(&format!("<code>{path}</code>")), "{path} {id}");
            }
        }
        for (name, _) in fields(&document["components"]["schemas"]) {
            assert!(page.contains(&format!("<details id=\"schema-{name}\">")), "{name}");
        }
        for target in page.split("href=\"#").skip(1).filter_map(|rest| rest.split('"').next()) {
            assert!(page.contains(&format!(" id=\"{target}\"")), "{target} leads nowhere");
        }
    }

    #[test]
    fn routes_come_before_the_conventions() {
        let page = render_page(&serde_json::from_slice(&openapi::json()).unwrap());
        assert!(page.find("<code>/v1/znodes/{path}</code>").unwrap() < page.find("Paths of znodes").unwrap());
    }

    #[test]
    fn page_loads_no_resources() {
        let document: Value = serde_json::from_slice(&openapi::json()).unwrap();
        let page = render_page(&document);
        for reference in ["<script", "<link", "<img", "<iframe", " src=", "url(", "@import", "href=\"http"] {
            assert!(!page.contains(reference), "the page contains {reference}");
        }
    }

    #[test]
    fn links_work_behind_a_proxy_with_a_path_prefix() {
        let page = render_page(&serde_json::json!({}));
        assert!(page.contains("href=\"openapi.json\"") && !page.contains("href=\"/"), "{page}");
    }

    #[test]
    fn document_text_is_escaped() {
        assert_eq!(Inline("a `<b>` & **c**").to_string(), "a <code>&lt;b&gt;</code> &amp; <strong>c</strong>");
        let document = serde_json::json!({"info": {"title": "<script>alert(1)</script>"}});
        assert!(!render_page(&document).contains("<script>"));
    }
}
