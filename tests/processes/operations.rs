//! What operators do: starts, changes of members, updates, monitoring, and the steps of the manual.

pub(crate) mod advice;
mod changed_addresses;
mod dev_cluster;
mod manual;
mod metrics;
mod monitoring;
mod reconfiguration;
pub(crate) mod released;
pub(crate) mod startup;
mod traces;
