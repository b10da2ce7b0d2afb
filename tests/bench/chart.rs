//! Draws the chart of the README: a panel of bars for each comparison, each panel with a scale of its own.

use super::comparison::Comparison;

const PANEL_WIDTH: usize = 380;
const PANEL_HEIGHT: usize = 112;
const COLUMNS: usize = 2;

/// Where the bars of a panel begin, and the length of the longest one, which leaves room for its number.
const BAR_START: f64 = 84.0;
const BAR_LENGTH: f64 = 215.0;

/// Returns an SVG file. Its background is white, so that it is legible on dark pages, too.
pub(crate) fn draw(title: &str, panels: &[(String, Comparison)]) -> String {
    let (width, height) = (20 + COLUMNS * PANEL_WIDTH, 50 + panels.len().div_ceil(COLUMNS) * PANEL_HEIGHT);
    let mut lines = vec![
        format!(r#"<svg xmlns="http://www.w3.org/2000/svg" width="{width}" viewBox="0 0 {width} {height}">"#),
        r##"<style>text { font: 13px sans-serif; fill: #1f2328 } .title { font-weight: bold }</style>"##.to_owned(),
        r#"<rect width="100%" height="100%" rx="6" fill="white"/>"#.to_owned(),
        format!(r#"<text x="20" y="30" class="title" style="font-size: 16px">{title}</text>"#),
    ];
    for (number, (title, comparison)) in panels.iter().enumerate() {
        let (x, y) = (20 + number % COLUMNS * PANEL_WIDTH, 62 + number / COLUMNS * PANEL_HEIGHT);
        lines.push(format!(r#"<g transform="translate({x} {y})"><text class="title">{title}</text>"#));
        let mut bars = vec![("Quorate", "#2563eb", comparison.quorate), ("ZooKeeper", "#9ca3af", comparison.zookeeper)];
        bars.extend(comparison.etcd.map(|etcd| ("etcd", "#9ca3af", etcd)));
        let highest = bars.iter().map(|(.., medians)| medians.rate).fold(0.0, f64::max);
        for (y, (name, color, medians)) in (10..).step_by(24).zip(bars) {
            let (length, baseline) = (BAR_LENGTH * medians.rate / highest, y + 14);
            let (end, rate) = (BAR_START + length + 6.0, three_digits(medians.rate));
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
