//! Draws the chart of the README: a panel of bars for each comparison, each panel with a scale of its own.

const TITLE: &str = "Operations per second: one server, 64 connections, one request at a time on each";

const PANEL_WIDTH: usize = 380;
const PANEL_HEIGHT: usize = 88;
const COLUMNS: usize = 2;

/// Where the bars of a panel begin, and the length of the longest one, which leaves room for its number.
const BAR_START: f64 = 84.0;
const BAR_LENGTH: f64 = 215.0;

/// Quorate and a rival, through the same kind of API.
pub(crate) struct Panel {
    pub(crate) title: String,
    pub(crate) rival: &'static str,
    /// Operations per second of Quorate and of the rival.
    pub(crate) rates: [f64; 2],
}

/// Returns an SVG file. Its background is white, so that it is legible on dark pages, too.
pub(crate) fn draw(panels: &[Panel]) -> String {
    let width = 20 + COLUMNS * PANEL_WIDTH;
    let height = 50 + panels.len().div_ceil(COLUMNS) * PANEL_HEIGHT;
    let mut lines = vec![
        format!(r#"<svg xmlns="http://www.w3.org/2000/svg" width="{width}" viewBox="0 0 {width} {height}">"#),
        r##"<style>text { font: 13px sans-serif; fill: #1f2328 } .title { font-weight: bold }</style>"##.to_owned(),
        r#"<rect width="100%" height="100%" rx="6" fill="white"/>"#.to_owned(),
        format!(r#"<text x="20" y="30" class="title" style="font-size: 15px">{TITLE}</text>"#),
    ];
    for (number, Panel { title, rival, rates }) in panels.iter().enumerate() {
        let x = 20 + number % COLUMNS * PANEL_WIDTH;
        let y = 62 + number / COLUMNS * PANEL_HEIGHT;
        lines.push(format!(r#"<g transform="translate({x} {y})"><text class="title">{title}</text>"#));
        let bars = [("Quorate", "#2563eb", rates[0]), (*rival, "#9ca3af", rates[1])];
        let highest = rates[0].max(rates[1]);
        for (y, (name, color, rate)) in (10..).step_by(24).zip(bars) {
            let length = BAR_LENGTH * rate / highest;
            let baseline = y + 14;
            let end = BAR_START + length + 6.0;
            let rate = three_digits(rate);
            lines.push(format!(r#"<rect x="{BAR_START}" y="{y}" width="{length:.1}" height="18" fill="{color}"/>"#));
            lines.push(format!(r#"<text y="{baseline}">{name}</text><text x="{end:.0}" y="{baseline}">{rate}</text>"#));
        }
        lines.push("</g>".to_owned());
    }
    lines.join("\n") + "\n</svg>\n"
}

/// Formats 123,456 as `123,000`.
fn three_digits(number: f64) -> String {
    let unit = 10_u64.pow((number as u64).max(100).ilog10() - 2);
    let digits = ((number / unit as f64).round() as u64 * unit).to_string();
    let groups: Vec<_> = digits.as_bytes().rchunks(3).rev().map(String::from_utf8_lossy).collect();
    groups.join(",")
}
