//! Finds the known name that is meant by a misspelt one.

use strsim::osa_distance;

/// Maximum number of insertions, deletions, replacements and swaps between a misspelt name and the known one.
const DISTANCE_MAX: usize = 2;

/// Returns the most similar known name, if `name` may be a misspelling of it.
pub fn find_nearest<'a>(name: &str, known: impl Iterator<Item = &'a str>) -> Option<&'a str> {
    let distances = known.map(|known| (osa_distance(name, known), known));
    distances.filter(|(distance, _)| *distance <= DISTANCE_MAX).min().map(|(_, known)| known)
}

/// Returns the end of an error about an unknown name. `nearest` is the name that may be meant.
pub fn suggestion(nearest: Option<&str>) -> String {
    nearest.map_or_else(String::new, |nearest| format!("; did you mean {nearest}?"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_similar_names_are_found() {
        let nearest = |name| find_nearest(name, ["http", "grpc"].into_iter());
        assert_eq!([nearest("grcp"), nearest("hptt"), nearest("typo")], [Some("grpc"), Some("http"), None]);
    }
}
