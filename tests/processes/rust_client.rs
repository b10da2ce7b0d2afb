//! The Rust client on real servers: its recipes, its examples and its environment variables.

mod environment;
mod examples;
mod recipes;
