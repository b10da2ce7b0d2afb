//! `quorate init` and `quorate dev-cluster --secure`: their files, and the steps that they and the manual print.

mod dev_cluster;
mod files;
mod steps;
mod terminal;
