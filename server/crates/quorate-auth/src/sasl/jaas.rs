//! Parses JAAS files, the login configurations of Java (`javax.security.auth.login.Configuration`):
//!
//! ```text
//! SECTION {
//!     CLASS required
//!     OPTION="VALUE";
//! };
//! ```
//!
//! Options can be passwords, so errors only contain the line and what is expected there.

use std::iter::Peekable;
use std::str::Chars;
use std::vec::IntoIter;

/// A login module of a section.
pub(crate) struct LoginModule {
    /// Name of a Java class.
    pub(crate) class: String,
    /// Names and values.
    pub(crate) options: Vec<(String, String)>,
}

impl LoginModule {
    /// As in Java, the last value counts.
    pub(crate) fn option(&self, name: &str) -> Option<&str> {
        self.options.iter().rfind(|(found, _)| found == name).map(|(_, value)| value.as_str())
    }
}

/// Returns the login modules of a section; `None` without such a section.
pub(crate) fn read_section(text: &str, section: &str) -> Result<Option<Vec<LoginModule>>, String> {
    let mut parser = Parser { tokens: tokenize(text).into_iter().peekable(), line: 1 };
    let mut found = None;
    while parser.tokens.peek().is_some() {
        let name = parser.text("the name of a section")?;
        parser.symbol('{')?;
        let mut modules = Vec::new();
        while !parser.take('}') {
            modules.push(parser.module()?);
        }
        parser.symbol(';')?;
        if name == section {
            found = Some(modules);
        }
    }
    Ok(found)
}

struct Parser {
    tokens: Peekable<IntoIter<Token>>,
    /// Line of the last token that was read.
    line: usize,
}

impl Parser {
    fn module(&mut self) -> Result<LoginModule, String> {
        let class = self.text("the class of a login module")?;
        self.text("`required`")?;
        let mut options = Vec::new();
        while !self.take(';') {
            let name = self.text("an option or `;`")?;
            self.symbol('=')?;
            options.push((name, self.text("the value of an option")?));
        }
        Ok(LoginModule { class, options })
    }

    fn text(&mut self, expected: &str) -> Result<String, String> {
        match self.next() {
            Some(Content::Text(text)) => Ok(text),
            Some(Content::Symbol(_)) | None => Err(format!("line {}: {expected} is missing", self.line)),
        }
    }

    fn symbol(&mut self, symbol: char) -> Result<(), String> {
        match self.next() {
            Some(Content::Symbol(found)) if found == symbol => Ok(()),
            _ => Err(format!("line {}: `{symbol}` is missing", self.line)),
        }
    }

    /// Whether the next token is this symbol, which is then read.
    fn take(&mut self, symbol: char) -> bool {
        let taken = self.tokens.next_if(|token| token.content == Content::Symbol(symbol));
        self.line = taken.as_ref().map_or(self.line, |token| token.line);
        taken.is_some()
    }

    fn next(&mut self) -> Option<Content> {
        let Token { line, content } = self.tokens.next()?;
        self.line = line;
        Some(content)
    }
}

struct Token {
    line: usize,
    content: Content,
}

#[derive(PartialEq, Eq)]
enum Content {
    /// A word or a quoted text.
    Text(String),
    Symbol(char),
}

/// Splits a text in the same way as Java (`java.io.StreamTokenizer`).
fn tokenize(text: &str) -> Vec<Token> {
    let mut tokens = Vec::new();
    let mut line = 1;
    let mut chars = text.chars().peekable();
    while let Some(first) = chars.next() {
        let content = match first {
            '\n' => {
                line += 1;
                continue;
            }
            '/' => {
                line += skip_comment(&mut chars);
                continue;
            }
            _ if first.is_whitespace() => continue,
            '{' | '}' | ';' | '=' => Content::Symbol(first),
            '"' => Content::Text(read_quoted(&mut chars)),
            _ => {
                let mut word = String::from(first);
                while let Some(next) = chars.next_if(|next| !next.is_whitespace() && !"{};=\"/".contains(*next)) {
                    word.push(next);
                }
                Content::Text(word)
            }
        };
        tokens.push(Token { line, content });
    }
    tokens
}

/// Skips a comment after its first slash. As in Java, a comment to the end of the line may begin with a single slash.
/// Returns the number of skipped line breaks.
fn skip_comment(chars: &mut Peekable<Chars<'_>>) -> usize {
    if chars.next_if_eq(&'*').is_none() {
        while chars.next_if(|next| *next != '\n').is_some() {}
        return 0;
    }
    let mut breaks = 0;
    let mut previous = ' ';
    for next in chars {
        if (previous, next) == ('*', '/') {
            break;
        }
        breaks += usize::from(next == '\n');
        previous = next;
    }
    breaks
}

/// Reads a quoted text after the first quote. It ends with its line at the latest.
fn read_quoted(chars: &mut Peekable<Chars<'_>>) -> String {
    let mut text = String::new();
    while let Some(next) = chars.next_if(|next| !matches!(next, '\n' | '\r')) {
        match next {
            '"' => break,
            '\\' => text.extend(read_escaped(chars)),
            _ => text.push(next),
        }
    }
    text
}

/// Reads an escaped character after the backslash.
fn read_escaped(chars: &mut Peekable<Chars<'_>>) -> Option<char> {
    let first = chars.next()?;
    let Some(mut code) = first.to_digit(8) else {
        return Some(match first {
            'a' => '\x07',
            'b' => '\x08',
            'f' => '\x0c',
            'n' => '\n',
            'r' => '\r',
            't' => '\t',
            'v' => '\x0b',
            other => other,
        });
    };
    // The code is at most 255.
    let further_digits = if first <= '3' { 2 } else { 1 };
    for _ in 0..further_digits {
        let Some(digit) = chars.next_if(|next| next.is_digit(8)).and_then(|next| next.to_digit(8)) else { break };
        code = code * 8 + digit;
    }
    char::from_u32(code)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the classes and the options of the section `Server`.
    fn read(text: &str) -> Result<Option<Vec<(String, String)>>, String> {
        let list = |module: LoginModule| {
            let class = ("class".to_owned(), module.class);
            std::iter::once(class).chain(module.options)
        };
        Ok(read_section(text, "Server")?.map(|modules| modules.into_iter().flat_map(list).collect()))
    }

    fn pairs(pairs: &[(&str, &str)]) -> Result<Option<Vec<(String, String)>>, String> {
        Ok(Some(pairs.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect()))
    }

    #[test]
    fn section_has_modules_with_options() {
        let text = "/* users\n of ZooKeeper */\nClient { a.B required username=bob; };\n\
                    Server {\r\n  org.apache.zookeeper.server.auth.DigestLoginModule required // all\r\n\
                    user_super=\"a;b}\"\n  / one slash is sufficient\n  debug = true ;\n\
                    com.sun.security.auth.module.Krb5LoginModule optional;\n};";
        let expected = pairs(&[
            ("class", "org.apache.zookeeper.server.auth.DigestLoginModule"),
            ("user_super", "a;b}"),
            ("debug", "true"),
            ("class", "com.sun.security.auth.module.Krb5LoginModule"),
        ]);
        assert_eq!(read(text), expected);
        assert_eq!(read("Server {};"), pairs(&[]));
        for text in ["", "Client { a.B required; };", "Servers {};"] {
            assert_eq!(read(text), Ok(None), "{text}");
        }
    }

    #[test]
    fn quoted_texts_have_escapes() {
        let value = |quoted: &str| read(&format!("Server {{ a.B required x=\"{quoted}\"; }};"));
        for (quoted, text) in [
            ("", ""),
            (r#"a\"b\\c"#, r#"a"b\c"#),
            (r"\t\n\q", "\t\nq"),
            (r"\101\7x\4012", "A\x07x 12"),
            ("// /* p\u{e4}ss", "// /* p\u{e4}ss"),
        ] {
            assert_eq!(value(quoted), pairs(&[("class", "a.B"), ("x", text)]), "{quoted}");
        }
    }

    #[test]
    fn errors_name_the_line_but_no_value() {
        for (text, expected) in [
            ("Server", "line 1: `{` is missing"),
            ("Server {\n a.B required\n user_bob=secret\n};", "line 4: an option or `;` is missing"),
            ("Server {\n a.B required\n user_bob secret;\n};", "line 3: `=` is missing"),
            ("Server {\n a.B required\n user_bob=;\n};", "line 3: the value of an option is missing"),
            ("Server {\n a.B;\n};", "line 2: `required` is missing"),
            ("Server {\n a.B required;\n}", "line 3: `;` is missing"),
            ("Server {\n a.B required user_bob=\"secret;\n};", "line 3: an option or `;` is missing"),
        ] {
            assert_eq!(read(text), Err(expected.to_owned()), "{text}");
        }
    }
}
