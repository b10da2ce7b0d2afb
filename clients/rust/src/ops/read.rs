//! Read operations.

use quorate_proto::v1;

use super::call::Call;
use super::wire::Wire;
use crate::Client;
use crate::dispatch::operation::{WireOperation, WireReply};
use crate::reply::{self, Children, Count, Ephemerals, Existence, Granted, MultiReadReply, Synced, Znode, ZnodeAcl};

impl Client {
    /// Reads the data and the stat of a znode.
    pub fn get(&self, path: impl Into<String>) -> Call<Get> {
        Call::new(self, Get(v1::GetRequest { path: path.into(), options: None }))
    }

    /// Reads the stat of a znode if it exists. A missing znode is not an error.
    pub fn exists(&self, path: impl Into<String>) -> Call<Exists> {
        Call::new(self, Exists(v1::ExistsRequest { path: path.into(), options: None }))
    }

    /// Lists a page of children, sorted by the bytes of their names.
    pub fn children(&self, path: impl Into<String>) -> Call<ListChildren> {
        Call::new(self, ListChildren(v1::ListChildrenRequest { path: path.into(), ..Default::default() }))
    }

    /// Reads the ACL of a znode.
    pub fn acl(&self, path: impl Into<String>) -> Call<GetAcl> {
        Call::new(self, GetAcl(v1::GetAclRequest { path: path.into(), options: None }))
    }

    /// Reads the caller's permissions for a znode, and the ACL entries that grant them.
    pub fn check_access(&self, path: impl Into<String>) -> Call<CheckAccess> {
        Call::new(self, CheckAccess(v1::CheckAccessRequest { path: path.into(), options: None }))
    }

    /// Makes up to 4,096 reads of one state. Each read succeeds or fails on its own.
    pub fn multi_read(&self) -> Call<MultiRead> {
        Call::new(self, MultiRead::default())
    }

    /// Waits until the server has applied all txns that were committed before the call.
    pub fn sync(&self) -> Call<Sync> {
        Call::new(self, Sync(v1::SyncRequest { options: None }))
    }

    /// Lists the ephemeral znodes of a session: the [`crate::Session`] on which this method is called, or the session
    /// in the options.
    pub fn ephemerals(&self) -> Call<GetEphemerals> {
        Call::new(self, GetEphemerals(v1::GetEphemeralsRequest { prefix: String::new(), options: None }))
    }

    /// Counts the znodes below a path.
    pub fn count_descendants(&self, path: impl Into<String>) -> Call<CountDescendants> {
        Call::new(self, CountDescendants(v1::CountDescendantsRequest { path: path.into(), options: None }))
    }
}

/// See [`crate::Client::get`].
#[derive(Clone, Debug)]
pub struct Get(v1::GetRequest);

impl Wire for Get {
    type Output = Znode;
    fn into_wire(self) -> WireOperation {
        WireOperation::Get(self.0)
    }

    fn from_wire(reply: WireReply, zxid: u64) -> Option<Znode> {
        let WireReply::Get(reply) = reply else { return None };
        Some(reply::znode(reply, zxid))
    }
}

/// See [`crate::Client::exists`].
#[derive(Clone, Debug)]
pub struct Exists(v1::ExistsRequest);

impl Wire for Exists {
    type Output = Existence;
    fn into_wire(self) -> WireOperation {
        WireOperation::Exists(self.0)
    }

    fn from_wire(reply: WireReply, zxid: u64) -> Option<Existence> {
        let WireReply::Exists(reply) = reply else { return None };
        Some(reply::existence(reply, zxid))
    }
}

/// See [`crate::Client::children`].
#[derive(Clone, Debug)]
pub struct ListChildren(v1::ListChildrenRequest);

impl Call<ListChildren> {
    /// Lists only names after this one: the last name of the previous page.
    pub fn after(mut self, name: impl Into<String>) -> Self {
        self.operation.0.after = name.into();
        self
    }

    /// Lets the server leave out the children that this contender for a lock does not wait for.
    pub(crate) fn for_contender(mut self, name: &str) -> Self {
        name.clone_into(&mut self.operation.0.contender);
        self
    }

    /// Sets the maximum number of children; 0 stands for the upper limit, 10,000.
    pub fn limit(mut self, limit: u32) -> Self {
        self.operation.0.limit = limit;
        self
    }

    /// Includes the stat of each child that the caller may read.
    pub fn with_stat(mut self) -> Self {
        self.operation.0.with_stat = true;
        self
    }

    /// Includes the data and stat of each child that the caller may read.
    pub fn with_data(mut self) -> Self {
        self.operation.0.with_data = true;
        self
    }
}

impl Wire for ListChildren {
    type Output = Children;
    fn into_wire(self) -> WireOperation {
        WireOperation::ListChildren(self.0)
    }

    fn from_wire(reply: WireReply, zxid: u64) -> Option<Children> {
        let WireReply::ListChildren(reply) = reply else { return None };
        Some(reply::children(reply, zxid))
    }
}

/// See [`crate::Client::acl`].
#[derive(Clone, Debug)]
pub struct GetAcl(v1::GetAclRequest);

impl Wire for GetAcl {
    type Output = ZnodeAcl;
    fn into_wire(self) -> WireOperation {
        WireOperation::GetAcl(self.0)
    }

    fn from_wire(reply: WireReply, zxid: u64) -> Option<ZnodeAcl> {
        let WireReply::GetAcl(reply) = reply else { return None };
        Some(reply::znode_acl(reply, zxid))
    }
}

/// See [`crate::Client::sync`].
#[derive(Clone, Debug)]
pub struct Sync(v1::SyncRequest);

impl Wire for Sync {
    type Output = Synced;
    fn into_wire(self) -> WireOperation {
        WireOperation::Sync(self.0)
    }

    fn from_wire(reply: WireReply, zxid: u64) -> Option<Synced> {
        let WireReply::Sync(_) = reply else { return None };
        Some(Synced { zxid })
    }
}

/// See [`crate::Client::check_access`].
#[derive(Clone, Debug)]
pub struct CheckAccess(v1::CheckAccessRequest);

impl Wire for CheckAccess {
    type Output = Granted;
    fn into_wire(self) -> WireOperation {
        WireOperation::CheckAccess(self.0)
    }

    fn from_wire(reply: WireReply, zxid: u64) -> Option<Granted> {
        let WireReply::CheckAccess(reply) = reply else { return None };
        Some(reply::granted(reply, zxid))
    }
}

/// See [`crate::Client::ephemerals`].
#[derive(Clone, Debug)]
pub struct GetEphemerals(v1::GetEphemeralsRequest);

impl Call<GetEphemerals> {
    /// Lists only paths that begin with this text.
    pub fn prefix(mut self, prefix: impl Into<String>) -> Self {
        self.operation.0.prefix = prefix.into();
        self
    }
}

impl Wire for GetEphemerals {
    type Output = Ephemerals;
    fn into_wire(self) -> WireOperation {
        WireOperation::GetEphemerals(self.0)
    }

    fn from_wire(reply: WireReply, zxid: u64) -> Option<Ephemerals> {
        let WireReply::GetEphemerals(reply) = reply else { return None };
        Some(Ephemerals { paths: reply.paths, zxid })
    }
}

/// See [`crate::Client::count_descendants`].
#[derive(Clone, Debug)]
pub struct CountDescendants(v1::CountDescendantsRequest);

impl Wire for CountDescendants {
    type Output = Count;
    fn into_wire(self) -> WireOperation {
        WireOperation::CountDescendants(self.0)
    }

    fn from_wire(reply: WireReply, zxid: u64) -> Option<Count> {
        let WireReply::CountDescendants(reply) = reply else { return None };
        Some(Count { count: reply.count, zxid })
    }
}

/// See [`crate::Client::multi_read`].
#[derive(Clone, Debug, Default)]
pub struct MultiRead(v1::MultiReadRequest);

impl Call<MultiRead> {
    /// Adds a read. The options of the added call are ignored; those of the multi-read apply.
    // `add` adds an operation here, not a number.
    #[allow(clippy::should_implement_trait)]
    pub fn add(mut self, read: impl MultiReadOperation) -> Self {
        let operation = Some(sealed::Read::into_wire(read));
        self.operation.0.operations.push(v1::ReadOperation { operation });
        self
    }
}

impl Wire for MultiRead {
    type Output = MultiReadReply;
    fn into_wire(self) -> WireOperation {
        WireOperation::MultiRead(self.0)
    }

    fn from_wire(reply: WireReply, zxid: u64) -> Option<MultiReadReply> {
        let WireReply::MultiRead(reply) = reply else { return None };
        Some(reply::multi_read(reply, zxid))
    }
}

/// Operations of a multi-read: calls of [`Client::get`], [`Client::exists`], [`Client::children`] and [`Client::acl`].
pub trait MultiReadOperation: sealed::Read {}

impl<R: sealed::Read> MultiReadOperation for R {}

mod sealed {
    use v1::read_operation::Operation;

    use super::{Call, Exists, Get, GetAcl, ListChildren, v1};

    pub trait Read {
        fn into_wire(self) -> Operation;
    }

    impl Read for Call<Get> {
        fn into_wire(self) -> Operation {
            Operation::Get(self.operation.0)
        }
    }

    impl Read for Call<Exists> {
        fn into_wire(self) -> Operation {
            Operation::Exists(self.operation.0)
        }
    }

    impl Read for Call<ListChildren> {
        fn into_wire(self) -> Operation {
            Operation::ListChildren(self.operation.0)
        }
    }

    impl Read for Call<GetAcl> {
        fn into_wire(self) -> Operation {
            Operation::GetAcl(self.operation.0)
        }
    }
}
