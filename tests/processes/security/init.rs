//! `quorate init` and `quorate dev-cluster --secure`: their files, and the steps that they and the manual print.

mod dev_cluster;
mod files;
mod founding;
mod long_lived;
mod procedures;
mod site;
mod steps;
mod terminal;
