//! The command `events`.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use clap::Args;
use clap::builder::NonEmptyStringValueParser;
use quorate_client::{Client, proto};
use quorate_json::{EventDocument, EventsDocument, Timestamp, parse_rfc3339};

use crate::document::parse_id;
use crate::exit::Failure;
use crate::printer::Printer;
use crate::text::escape_line;

pub(crate) const EXAMPLES: &str = "\
Examples:
  quorate events                               why was there an election?
  quorate events --since 10m
  quorate events --path /locks/billing         why did its holders lose it?
  quorate events --session 0x100000100000002   why did this session end?
  quorate --output json events                 with the name of each cause

The server that you ask collects the events of the others, also without a
leader. Each server keeps its events in memory, and also logs them.";

#[derive(Args, Debug)]
pub struct Events {
    /// Only events after this time: an age such as 10m, 2h or 7d, or a time such as 2026-11-21T09:08:35Z
    #[arg(long, value_name = "AGE|TIME", default_value = "24h", value_parser = parse_age)]
    since: Duration,

    /// Only the locks at or below this path that were freed, and the sessions that ended with a znode there
    #[arg(long, value_parser = NonEmptyStringValueParser::new())]
    path: Option<String>,

    /// Only the end of this session
    #[arg(long, value_name = "SESSION", value_parser = parse_session)]
    session: Option<u64>,
}

impl Events {
    pub(crate) async fn run(self, client: &Client, printer: &mut Printer) -> Result<(), Failure> {
        let request = proto::ListEventsRequest {
            within_ms: self.since.as_millis().try_into().unwrap_or(u64::MAX),
            path: self.path.as_deref().map(|path| client.outside_chroot(path).1).unwrap_or_default(),
            session_id: self.session.unwrap_or(0),
        };
        let response = client.cluster_events(request.clone()).await?;
        let document = EventsDocument::new(&request, &response);
        if printer.is_json() {
            return printer.json(&document);
        }
        let mut shown_date = String::new();
        for event in &document.events {
            let (date, _) = date_and_time(event.time);
            if date != shown_date {
                printer.line(&format!("{date} (UTC)"))?;
                shown_date = date;
            }
            printer.line(&line(event))?;
        }
        if document.events.is_empty() {
            printer.line("no events in this time")?;
        }
        document.notes.iter().try_for_each(|note| printer.line(&format!("note: {}", escape_line(note))))
    }
}

fn line(event: &EventDocument<'_>) -> String {
    let (date, time) = date_and_time(event.time);
    let source = event.server_id.map_or("history".to_owned(), |id| format!("server {id}"));
    let line = format!("{time}  {source:8}  {}", escape_line(event.text));
    if event.count == 1 {
        return line;
    }
    let (first_date, first_time) = date_and_time(event.first_time);
    let since = if first_date == date { first_time } else { format!("{first_date} {first_time}") };
    format!("{line} [{} times since {since}]", event.count)
}

fn date_and_time(time: Timestamp) -> (String, String) {
    let text = time.to_string();
    let (date, time) = text.trim_end_matches('Z').split_once('T').expect("RFC 3339 has a T");
    (date.to_owned(), time.to_owned())
}

/// Parses an age, or a time whose age is taken by the clock of this host.
fn parse_age(text: &str) -> Result<Duration, String> {
    let age = match parse_rfc3339(text) {
        Some(time_ms) => {
            SystemTime::now().duration_since(UNIX_EPOCH + Duration::from_millis(time_ms.unsigned_abs())).ok()
        }
        None => quorate_text::duration::parse(text),
    };
    let forms = "use an age such as 10m, 2h or 7d, or a past time such as 2026-11-21T09:08:35Z";
    age.filter(|age| age.as_millis() > 0).ok_or_else(|| forms.to_owned())
}

fn parse_session(text: &str) -> Result<u64, String> {
    match parse_id(text)? {
        0 => Err("no session has the id 0".to_owned()),
        id => Ok(id),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn since_is_an_age_or_a_past_time() {
        assert_eq!(parse_age("7d"), Ok(Duration::from_secs(7 * 86_400)));
        assert!(parse_age("2020-01-01T00:00Z").is_ok_and(|age| age > Duration::from_secs(365 * 86_400)));
        for invalid in ["", "0s", "10", "yesterday", "9000-01-01T00:00Z"] {
            assert!(parse_age(invalid).is_err(), "{invalid}");
        }
    }

    #[test]
    fn burst_is_one_line_with_its_count() {
        let text = "lost its link to server 3".to_owned();
        let mut event = proto::ClusterEvent { time_ms: 86_461_000, server_id: 2, text, count: 1, ..Default::default() };
        assert_eq!(line(&(&event).into()), "00:01:01.000  server 2  lost its link to server 3");
        event.count = 38;
        assert!(line(&(&event).into()).ends_with("server 3 [38 times since 1970-01-01 00:00:00.000]"));
    }
}
