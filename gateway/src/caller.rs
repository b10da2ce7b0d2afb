//! The callers: their credentials and chosen tenants, and the clients and permits that each of them gets.

pub(crate) mod authorization;
pub(crate) mod chosen_tenant;
pub(crate) mod clients;
pub(crate) mod permits;
pub(crate) mod tenant;
