//! `Batch`: builds the call of a multi, which has either changes or reads.

use quorate_client::ops::{Multi, MultiOperation, MultiRead, MultiReadOperation};
use quorate_client::{Call, Client};
use quorate_json::{Hex, acl};
use serde_json::value::RawValue;

use super::operation::{Check, Children, Create, Delete, Operation, Set, SetAcl};
use crate::problem::Problem;
use crate::request::path;
use crate::routes::children::{ChildDetails, ListParameters};

pub(super) struct Batch<'a> {
    client: &'a Client,
    /// `None` before the first operation, which determines the kind of the whole multi.
    call: Option<MultiCall>,
    requested: Vec<RequestedOperation>,
}

pub(super) enum MultiCall {
    Changes(Call<Multi>),
    Reads(Call<MultiRead>),
}

/// The parts of an operation that are needed to describe its result.
pub(super) struct RequestedOperation {
    pub(super) op: &'static str,
    pub(super) path: String,
    /// The requested details, for a listing of children.
    pub(super) child_details: ChildDetails,
}

/// A condition for changing a znode.
enum Precondition {
    None,
    Version(i32),
    Mzxid(u64),
}

impl<'a> Batch<'a> {
    pub(super) fn new(client: &'a Client) -> Batch<'a> {
        Batch { client, call: None, requested: Vec::new() }
    }

    /// Adds the operation that `element` describes.
    pub(super) fn add(&mut self, element: &RawValue) -> Result<(), Problem> {
        match Operation::parse(element)? {
            Operation::Check(check) => self.add_check(check),
            Operation::Create(create) => self.add_create(create, element),
            Operation::Set(set) => self.add_set(set, element),
            Operation::Delete(delete) => self.add_delete(delete),
            Operation::SetAcl(set) => self.add_set_acl(set),
            Operation::Get(target) => self.add_read("get", target.path, Client::get),
            Operation::Exists(target) => self.add_read("exists", target.path, Client::exists),
            Operation::GetAcl(target) => self.add_read("get_acl", target.path, Client::acl),
            Operation::Children(children) => self.add_children(children),
        }
    }

    /// Returns the call and its operations. An empty multi counts as a write.
    pub(super) fn finish(self) -> (MultiCall, Vec<RequestedOperation>) {
        (self.call.unwrap_or_else(|| MultiCall::Changes(self.client.multi())), self.requested)
    }

    fn add_check(&mut self, Check { path, version, mzxid, not_exists }: Check) -> Result<(), Problem> {
        check_path(&path)?;
        let call = self.client.check(path.as_str());
        let call = match (Precondition::parse(version, mzxid)?, not_exists) {
            (Precondition::None, false) => call,
            (Precondition::None, true) => call.not_exists(),
            (Precondition::Version(version), false) => call.version(version),
            (Precondition::Mzxid(mzxid), false) => call.mzxid(mzxid),
            (Precondition::Version(_) | Precondition::Mzxid(_), true) => {
                return Err(Problem::bad_arguments("not_exists excludes version and mzxid").with_path(&path));
            }
        };
        self.push_change("check", path, call)
    }

    fn add_create(&mut self, create: Create, element: &RawValue) -> Result<(), Problem> {
        let Create { path, data, encoding, mode, ttl_ms, acl, parents } = create;
        let mode = mode.with_ttl(ttl_ms).map_err(|error| Problem::from(error).with_path(&path))?;
        let result = if mode.is_sequential() { path::check_sequential(&path) } else { path::check(&path) };
        result.map_err(|error| Problem::from(error).with_path(&path))?;
        let data = data.decode(encoding, element.get().as_bytes())?;
        let mut call = self.client.create(path.as_str(), data).mode(mode);
        if let Some(acl) = acl {
            call = call.acl(acl::parse(acl)?);
        }
        let call = if parents { call.parents() } else { call };
        self.push_change("create", path, call)
    }

    fn add_set(&mut self, set: Set, element: &RawValue) -> Result<(), Problem> {
        let Set { path, data, encoding, version, mzxid, upsert } = set;
        check_path(&path)?;
        let call = self.client.set(path.as_str(), data.decode(encoding, element.get().as_bytes())?);
        let call = match (Precondition::parse(version, mzxid)?, upsert) {
            (Precondition::None, false) => call,
            (Precondition::None, true) => call.upsert(),
            (Precondition::Version(version), false) => call.version(version),
            (Precondition::Mzxid(mzxid), false) => call.mzxid(mzxid),
            (Precondition::Version(_) | Precondition::Mzxid(_), true) => {
                return Err(Problem::bad_arguments("upsert excludes version and mzxid").with_path(&path));
            }
        };
        self.push_change("set", path, call)
    }

    fn add_delete(&mut self, Delete { path, version, mzxid }: Delete) -> Result<(), Problem> {
        check_path(&path)?;
        let call = self.client.delete(path.as_str());
        let call = match Precondition::parse(version, mzxid)? {
            Precondition::None => call,
            Precondition::Version(version) => call.version(version),
            Precondition::Mzxid(mzxid) => call.mzxid(mzxid),
        };
        self.push_change("delete", path, call)
    }

    fn add_set_acl(&mut self, SetAcl { path, acl, aversion }: SetAcl) -> Result<(), Problem> {
        check_path(&path)?;
        let call = self.client.set_acl(path.as_str(), acl::parse(acl)?);
        let call = if let Some(aversion) = aversion { call.aversion(aversion) } else { call };
        self.push_change("set_acl", path, call)
    }

    fn add_read<R: MultiReadOperation>(
        &mut self,
        op: &'static str,
        path: String,
        build_call: impl FnOnce(&Client, String) -> R,
    ) -> Result<(), Problem> {
        check_path(&path)?;
        let call = build_call(self.client, path.clone());
        self.push_read(RequestedOperation { op, path, child_details: ChildDetails::default() }, call)
    }

    fn add_children(&mut self, Children { path, limit, page_token, with }: Children) -> Result<(), Problem> {
        check_path(&path)?;
        let parameters = ListParameters { limit, page_token, with, consistency: None };
        let (call, child_details) = parameters.build_call(self.client, &path)?;
        self.push_read(RequestedOperation { op: "children", path, child_details }, call)
    }

    fn push_change(&mut self, op: &'static str, path: String, change: impl MultiOperation) -> Result<(), Problem> {
        let call = match self.call.take() {
            None => self.client.multi(),
            Some(MultiCall::Changes(call)) => call,
            Some(MultiCall::Reads(_)) => return Err(mixed_operations(&path)),
        };
        self.call = Some(MultiCall::Changes(call.add(change)));
        self.requested.push(RequestedOperation { op, path, child_details: ChildDetails::default() });
        Ok(())
    }

    fn push_read(&mut self, requested: RequestedOperation, read: impl MultiReadOperation) -> Result<(), Problem> {
        let call = match self.call.take() {
            None => self.client.multi_read(),
            Some(MultiCall::Reads(call)) => call,
            Some(MultiCall::Changes(_)) => return Err(mixed_operations(&requested.path)),
        };
        self.call = Some(MultiCall::Reads(call.add(read)));
        self.requested.push(requested);
        Ok(())
    }
}

impl Precondition {
    fn parse(version: Option<i32>, mzxid: Option<String>) -> Result<Precondition, Problem> {
        match (version, mzxid) {
            (None, None) => Ok(Precondition::None),
            (Some(version), None) => Ok(Precondition::Version(version)),
            (None, Some(mzxid)) => match Hex::parse_hex_or_decimal(&mzxid) {
                Some(Hex(mzxid)) => Ok(Precondition::Mzxid(mzxid)),
                None => Err(Problem::bad_arguments(format!("invalid mzxid {mzxid:?}: send 0x100000002 or 4294967298"))),
            },
            (Some(_), Some(_)) => Err(Problem::bad_arguments("conflicting conditions: send either version or mzxid")),
        }
    }
}

fn check_path(path: &str) -> Result<(), Problem> {
    path::check(path).map_err(|error| Problem::from(error).with_path(path))
}

fn mixed_operations(path: &str) -> Problem {
    Problem::bad_arguments("a multi has either reads, or changes and checks: send them in separate requests")
        .with_path(path)
}
