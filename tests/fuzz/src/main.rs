//! Runs the target that `QUORATE_FUZZ_TARGET` has named during the build under libFuzzer, after it has written its
//! seeds to the directory `QUORATE_FUZZ_CORPUS`.
#![no_main]

use std::path::PathBuf;
use std::{env, fs};

use quorate_fuzz::{TARGETS, Target, hits};

/// A constant, so that the linker drops the other targets. libFuzzer scans the counters of all linked code after each
/// input, which for the whole server takes longer than most inputs do.
const TARGET: Target = {
    let mut index = 0;
    while !TARGETS[index].name.eq_ignore_ascii_case(env!("QUORATE_FUZZ_TARGET")) {
        index += 1;
    }
    TARGETS[index]
};

fn write_seeds() {
    let corpus = PathBuf::from(env::var_os("QUORATE_FUZZ_CORPUS").expect("tests/fuzz/run names the corpus"));
    for (number, seed) in (TARGET.seeds)().iter().enumerate() {
        fs::write(corpus.join(format!("seed-{number}")), seed).expect("the corpus can be written");
    }
}

libfuzzer_sys::fuzz_target!(init: write_seeds(), |input: &[u8]| {
    (TARGET.run)(input);
    hits::report_at_intervals();
});
