//! Write operations.

use quorate_proto::v1;

use super::call::Call;
use super::wire::Wire;
use crate::dispatch::operation::{WireOperation, WireReply};
use crate::reply::{self, Created, Deleted, MultiReply, Updated};
use crate::{Acl, Client, CreateMode, Data, Error};

impl Client {
    /// Creates a znode.
    pub fn create(&self, path: impl Into<String>, data: impl Into<Data>) -> Call<Create> {
        let data = data.into().into_inner();
        Call::new(self, Create(v1::CreateRequest { path: path.into(), data, ..Default::default() }))
    }

    /// Replaces the data of a znode.
    pub fn set(&self, path: impl Into<String>, data: impl Into<Data>) -> Call<SetData> {
        let data = data.into().into_inner();
        Call::new(self, SetData(v1::SetDataRequest { path: path.into(), data, ..Default::default() }))
    }

    /// Deletes a znode without children; with [`Call::recursive`], also its descendants.
    pub fn delete(&self, path: impl Into<String>) -> Call<Delete> {
        Call::new(self, Delete(v1::DeleteRequest { path: path.into(), ..Default::default() }))
    }

    /// Replaces the ACL of a znode.
    pub fn set_acl(&self, path: impl Into<String>, acl: Acl) -> Call<SetAcl> {
        let acl = Some(acl.into_wire());
        Call::new(self, SetAcl(v1::SetAclRequest { path: path.into(), acl, ..Default::default() }))
    }

    /// Makes up to 4,096 changes in one txn: all or none. Later operations see the changes of earlier ones.
    ///
    /// If an operation fails, the call fails with its error. [`Call::outcomes`] tells you which operation that was.
    /// ```no_run
    /// # async fn example(client: quorate_client::Client) -> Result<(), quorate_client::Error> {
    /// client
    ///     .multi()
    ///     .add(client.check("/lock").not_exists())
    ///     .add(client.create("/new", "data"))
    ///     .add(client.delete("/old").version(3))
    ///     .await?;
    /// # Ok(())
    /// # }
    /// ```
    pub fn multi(&self) -> Call<Multi> {
        Call::new(self, Multi::default())
    }

    /// Returns a precondition for a multi: that the znode exists. The methods of [`Check`] replace this condition.
    pub fn check(&self, path: impl Into<String>) -> Check {
        Check(v1::CheckRequest { path: path.into(), precondition: None })
    }
}

/// See [`crate::Client::create`].
#[derive(Clone, Debug)]
pub struct Create(v1::CreateRequest);

impl Call<Create> {
    /// Sets the kind of the znode. Default: persistent.
    pub fn mode(mut self, mode: CreateMode) -> Self {
        let (mode, ttl_ms) = mode.to_wire();
        self.operation.0.set_mode(mode);
        self.operation.0.ttl_ms = ttl_ms;
        self
    }

    /// Sets the ACL. Default: the parent's ACL if the parent is private or in a protected subtree, and otherwise all
    /// permissions for all callers.
    pub fn acl(mut self, acl: Acl) -> Self {
        self.operation.0.acl = Some(acl.into_wire());
        self
    }

    /// Makes the znode a container that is not deleted while it has data.
    pub(crate) fn directory(mut self) -> Self {
        self.operation.0.keep_value = true;
        self.mode(CreateMode::Container)
    }

    /// Creates missing ancestors, as persistent znodes with null data and, outside of protected subtrees, the same ACL.
    pub fn parents(mut self) -> Self {
        self.operation.0.create_parents = true;
        self
    }
}

impl Wire for Create {
    type Output = Created;
    fn into_wire(self) -> WireOperation {
        WireOperation::Create(self.0)
    }

    fn from_wire(reply: WireReply, zxid: u64) -> Option<Created> {
        let WireReply::Create(reply) = reply else { return None };
        Some(reply::created(reply, zxid))
    }
}

/// See [`crate::Client::set`].
#[derive(Clone, Debug)]
pub struct SetData(v1::SetDataRequest);

impl Call<SetData> {
    /// Writes only if the stat has this `version`.
    pub fn version(mut self, version: i32) -> Self {
        self.operation.0.precondition = Some(v1::set_data_request::Precondition::Version(version));
        self
    }

    /// Writes only if the stat has this `mzxid`. Unlike a version, an mzxid never repeats after the znode is deleted
    /// and created again.
    pub fn mzxid(mut self, mzxid: u64) -> Self {
        self.operation.0.precondition = Some(v1::set_data_request::Precondition::Mzxid(mzxid));
        self
    }

    /// If the znode does not exist, creates it as a persistent znode. Not together with a precondition.
    pub fn upsert(mut self) -> Self {
        self.operation.0.upsert = true;
        self
    }

    /// Sets the ACL of a znode that `upsert` creates. Default: as for a create.
    pub fn acl(mut self, acl: Acl) -> Self {
        self.operation.0.acl = Some(acl.into_wire());
        self
    }
}

impl Wire for SetData {
    type Output = Updated;
    fn into_wire(self) -> WireOperation {
        WireOperation::SetData(self.0)
    }

    fn from_wire(reply: WireReply, zxid: u64) -> Option<Updated> {
        let WireReply::SetData(reply) = reply else { return None };
        Some(reply::updated(reply, zxid))
    }
}

/// See [`crate::Client::delete`].
#[derive(Clone, Debug)]
pub struct Delete(v1::DeleteRequest);

impl Call<Delete> {
    /// Deletes only if the stat has this `version`.
    pub fn version(mut self, version: i32) -> Self {
        self.operation.0.precondition = Some(v1::delete_request::Precondition::Version(version));
        self
    }

    /// Deletes only if the stat has this `mzxid`.
    pub fn mzxid(mut self, mzxid: u64) -> Self {
        self.operation.0.precondition = Some(v1::delete_request::Precondition::Mzxid(mzxid));
        self
    }

    /// Deletes the descendants, too, in one txn. The call fails if there are more than `max` znodes to delete; 0 stands
    /// for the upper limit, 10,000.
    pub fn recursive(mut self, max: u32) -> Self {
        self.operation.0.recursive = true;
        self.operation.0.recursive_max = max;
        self
    }
}

impl Wire for Delete {
    type Output = Deleted;
    fn into_wire(self) -> WireOperation {
        WireOperation::Delete(self.0)
    }

    fn from_wire(reply: WireReply, zxid: u64) -> Option<Deleted> {
        let WireReply::Delete(reply) = reply else { return None };
        Some(reply::deleted(reply, zxid))
    }
}

/// See [`crate::Client::set_acl`].
#[derive(Clone, Debug)]
pub struct SetAcl(v1::SetAclRequest);

impl Call<SetAcl> {
    /// Writes only if the stat has this `aversion`.
    pub fn aversion(mut self, aversion: i32) -> Self {
        self.operation.0.precondition = Some(v1::set_acl_request::Precondition::Aversion(aversion));
        self
    }

    /// Writes only if the stat has this `mzxid`.
    pub fn mzxid(mut self, mzxid: u64) -> Self {
        self.operation.0.precondition = Some(v1::set_acl_request::Precondition::Mzxid(mzxid));
        self
    }
}

impl Wire for SetAcl {
    type Output = Updated;
    fn into_wire(self) -> WireOperation {
        WireOperation::SetAcl(self.0)
    }

    fn from_wire(reply: WireReply, zxid: u64) -> Option<Updated> {
        let WireReply::SetAcl(reply) = reply else { return None };
        Some(reply::acl_set(reply, zxid))
    }
}

/// A precondition in a multi. The multi fails if the precondition does not hold. See [`crate::Client::check`].
#[must_use = "a check does nothing until it is added to a multi"]
#[derive(Clone, Debug)]
pub struct Check(v1::CheckRequest);

impl Check {
    /// Requires this `version` in the stat.
    pub fn version(mut self, version: i32) -> Self {
        self.0.precondition = Some(v1::check_request::Precondition::Version(version));
        self
    }

    /// Requires this `mzxid` in the stat.
    pub fn mzxid(mut self, mzxid: u64) -> Self {
        self.0.precondition = Some(v1::check_request::Precondition::Mzxid(mzxid));
        self
    }

    /// Requires that the znode does not exist.
    pub fn not_exists(mut self) -> Self {
        self.0.precondition = Some(v1::check_request::Precondition::NotExists(true));
        self
    }
}

/// See [`crate::Client::multi`].
#[derive(Clone, Debug, Default)]
pub struct Multi(v1::MultiRequest);

impl Call<Multi> {
    /// Adds an operation. The options of the added call are ignored; those of the multi apply.
    // `add` adds an operation here, not a number.
    #[allow(clippy::should_implement_trait)]
    pub fn add(mut self, operation: impl MultiOperation) -> Self {
        let operation = Some(sealed::Change::into_wire(operation));
        self.operation.0.operations.push(v1::MultiOperation { operation });
        self
    }

    /// Number of operations.
    #[must_use]
    pub fn len(&self) -> usize {
        self.operation.0.operations.len()
    }

    /// Whether the multi has no operations.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.operation.0.operations.is_empty()
    }
}

impl Wire for Multi {
    type Output = MultiReply;
    fn into_wire(self) -> WireOperation {
        WireOperation::Multi(self.0)
    }

    fn from_wire(reply: WireReply, zxid: u64) -> Option<MultiReply> {
        let WireReply::Multi(reply) = reply else { return None };
        Some(reply::multi(reply, zxid))
    }

    fn accept(mut reply: MultiReply) -> Result<MultiReply, Error> {
        match reply.first_failure() {
            Some(index) => reply.results.swap_remove(index).map(|_| reply),
            None => Ok(reply),
        }
    }
}

/// Operation of [`Call::outcomes`].
#[derive(Clone, Debug)]
pub struct MultiOutcomes(Multi);

impl Call<Multi> {
    /// Lets the call succeed even if an operation fails, so that you can look at the outcome of each.
    pub fn outcomes(self) -> Call<MultiOutcomes> {
        self.map(MultiOutcomes)
    }
}

impl Wire for MultiOutcomes {
    type Output = MultiReply;
    fn into_wire(self) -> WireOperation {
        self.0.into_wire()
    }

    fn from_wire(reply: WireReply, zxid: u64) -> Option<MultiReply> {
        Multi::from_wire(reply, zxid)
    }
}

/// Operations of a multi: calls of [`Client::create`], [`Client::set`], [`Client::delete`] and [`Client::set_acl`], and
/// [`Check`].
pub trait MultiOperation: sealed::Change {}

impl<C: sealed::Change> MultiOperation for C {}

mod sealed {
    use v1::multi_operation::Operation;

    use super::{Call, Check, Create, Delete, SetAcl, SetData, v1};

    pub trait Change {
        fn into_wire(self) -> Operation;
    }

    impl Change for Call<Create> {
        fn into_wire(self) -> Operation {
            Operation::Create(self.operation.0)
        }
    }

    impl Change for Call<SetData> {
        fn into_wire(self) -> Operation {
            Operation::SetData(self.operation.0)
        }
    }

    impl Change for Call<Delete> {
        fn into_wire(self) -> Operation {
            Operation::Delete(self.operation.0)
        }
    }

    impl Change for Call<SetAcl> {
        fn into_wire(self) -> Operation {
            Operation::SetAcl(self.operation.0)
        }
    }

    impl Change for Check {
        fn into_wire(self) -> Operation {
            Operation::Check(self.0)
        }
    }
}
