//! ZooKeeper's files, scripts and operator interfaces. `compat` has the tests that need a real ZooKeeper.

pub(crate) mod four_letter_words;
mod zookeeper_import;
mod zookeeper_scripts;
