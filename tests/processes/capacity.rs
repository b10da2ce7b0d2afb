//! A server at the limits of its memory, its file descriptors and its threads.

mod flow;
mod memory_limit;
mod open_files;
mod threads;
