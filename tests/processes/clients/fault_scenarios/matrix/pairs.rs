//! Pairwise testing: few combinations, in which each value of a dimension meets each value of every other dimension.

use std::collections::BTreeSet;

use quorate_storage::sim::Rng;

use super::combination::Combination;

/// The number of random candidates from which each combination is chosen.
const CANDIDATES: usize = 200;

/// The index of a value in each dimension.
type Indexes = [usize; Combination::SIZES.len()];

/// Two dimensions, each with the index of a value.
type Pair = [(usize, usize); 2];

/// Returns combinations that cover all possible pairs. Each covers as many new pairs as any of its candidates.
pub(super) fn all_pairs(rng: &mut Rng) -> Vec<Combination> {
    let mut uncovered: BTreeSet<Pair> = all_possible().flat_map(pairs_of).collect();
    let mut chosen = Vec::new();
    while let Some(&pair) = uncovered.first() {
        let candidates = (0..CANDIDATES).map(|_| random_with(&pair, rng));
        let new_pairs = |indexes: &Indexes| pairs_of(*indexes).filter(|pair| uncovered.contains(pair)).count();
        let best = candidates.max_by_key(new_pairs).unwrap();
        for pair in pairs_of(best) {
            uncovered.remove(&pair);
        }
        chosen.extend(Combination::at(best));
    }
    chosen
}

pub(super) fn random(rng: &mut Rng) -> Combination {
    Combination::at(random_with(&[], rng)).unwrap()
}

/// A possible combination with these values of some dimensions.
fn random_with(fixed: &[(usize, usize)], rng: &mut Rng) -> Indexes {
    loop {
        let mut indexes = Combination::SIZES.map(|size| rng.below(size as u64) as usize);
        for &(dimension, value) in fixed {
            indexes[dimension] = value;
        }
        if Combination::at(indexes).is_some() {
            return indexes;
        }
    }
}

fn all_possible() -> impl Iterator<Item = Indexes> {
    let indexes_of = |mut number: usize| {
        Combination::SIZES.map(|size| {
            let index = number % size;
            number /= size;
            index
        })
    };
    let count = Combination::SIZES.iter().product();
    (0..count).map(indexes_of).filter(|indexes| Combination::at(*indexes).is_some())
}

fn pairs_of(indexes: Indexes) -> impl Iterator<Item = Pair> {
    let dimensions = (0..indexes.len()).flat_map(|second| (0..second).map(move |first| [first, second]));
    dimensions.map(move |pair| pair.map(|dimension| (dimension, indexes[dimension])))
}

#[test]
fn few_combinations_cover_all_pairs() {
    let chosen = all_pairs(&mut Rng::new(1));
    let covered = all_possible().filter(|indexes| chosen.contains(&Combination::at(*indexes).unwrap()));
    let covered: BTreeSet<Pair> = covered.flat_map(pairs_of).collect();
    assert_eq!(covered, all_possible().flat_map(pairs_of).collect());
    assert!(chosen.len() < 150, "{} combinations", chosen.len());
}
