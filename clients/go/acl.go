package quorate

import (
	"context"

	"github.com/quorate/quorate/clients/go/quoratepb"
)

// Perms is a set of permissions, combined with |.
type Perms uint32

const (
	PermRead   Perms = 1 << iota // read the data and list the children
	PermWrite                    // set the data
	PermCreate                   // create children
	PermDelete                   // delete children
	PermAdmin                    // set the ACL

	// PermAll has all permissions.
	PermAll = PermRead | PermWrite | PermCreate | PermDelete | PermAdmin
)

// ACL is the access control list of a znode. Permissions that no entry grants are denied.
type ACL []ACLEntry

// ACLEntry grants permissions to an identity.
type ACLEntry struct {
	Perms Perms
	// Scheme gives ID its meaning: world, digest, auth, ip, x509, jwt, ...
	Scheme string
	ID     string
}

// World returns the ACL that grants these permissions to all callers.
func World(perms Perms) ACL {
	return ACL{{perms, "world", "anyone"}}
}

// SetACLOption is an option of [Client.SetACL]: [IfVersion] or [IfMzxid].
type SetACLOption interface {
	applyToSetACL(*quoratepb.SetAclRequest)
}

// ACL returns the ACL of a znode. Digests are masked for callers who may not change it.
func (z *znodes) ACL(ctx context.Context, path string, options ...ReadOption) (ACL, Stat, error) {
	request := &quoratepb.GetAclRequest{Path: path, Options: readOptions(options)}
	reply := &quoratepb.GetAclResponse{}
	err := z.read(ctx, request, &request.Options, reply)
	return aclOf(reply.GetAcl().GetEntries()), statOf(reply.GetStat()), err
}

// SetACL replaces the ACL of a znode.
func (z *znodes) SetACL(ctx context.Context, path string, acl ACL, options ...SetACLOption) (Stat, error) {
	request, reply := setACLRequest(path, acl, options), &quoratepb.SetAclResponse{}
	err := z.write(ctx, request, &request.Options, reply)
	return statOf(reply.GetStat()), err
}

// Access returns the caller's permissions on a znode, and the entries of its ACL that grant them.
func (z *znodes) Access(ctx context.Context, path string, options ...ReadOption) (Perms, ACL, error) {
	request := &quoratepb.CheckAccessRequest{Path: path, Options: readOptions(options)}
	reply := &quoratepb.CheckAccessResponse{}
	err := z.read(ctx, request, &request.Options, reply)
	return Perms(reply.GetPerms()), aclOf(reply.GetEntries()), err
}

// ACLOption is an option of [Client.Create], and of [Client.Set] with [Upsert].
type ACLOption struct{ acl ACL }

// WithACL sets the ACL of a new znode. Default: the parent's ACL if the parent is private or in a protected subtree,
// and otherwise all permissions for all callers.
func WithACL(acl ACL) ACLOption { return ACLOption{acl} }

func (o ACLOption) applyToCreate(r *quoratepb.CreateRequest) { r.Acl = o.acl.message() }
func (o ACLOption) applyToSet(r *quoratepb.SetDataRequest)   { r.Acl = o.acl.message() }

func setACLRequest(path string, acl ACL, options []SetACLOption) *quoratepb.SetAclRequest {
	request := &quoratepb.SetAclRequest{Path: path, Acl: acl.message()}
	for _, option := range options {
		option.applyToSetACL(request)
	}
	return request
}

func (a ACL) message() *quoratepb.Acl {
	message := &quoratepb.Acl{}
	for _, entry := range a {
		message.Entries = append(message.Entries,
			&quoratepb.AclEntry{Perms: uint32(entry.Perms), Scheme: entry.Scheme, Id: entry.ID})
	}
	return message
}

func aclOf(entries []*quoratepb.AclEntry) ACL {
	var acl ACL
	for _, entry := range entries {
		acl = append(acl, ACLEntry{Perms(entry.Perms), entry.Scheme, entry.Id})
	}
	return acl
}
