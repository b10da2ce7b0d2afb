// Calls every operation through a generated client. Arguments: URL, token of an operator, token of the tenant.
package main

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"strings"

	// The default name of the generated module.
	q "github.com/GIT_USER_ID/GIT_REPO_ID"
)

func done(_ *http.Response, err error) {
	if err != nil {
		panic(err)
	}
}

func must[T any](result T, response *http.Response, err error) T {
	done(response, err)
	return result
}

func equal[T comparable](actual, expected T) {
	if actual != expected {
		panic(fmt.Sprintf("expected %v, got %v", expected, actual))
	}
}

func dataAndChanges(ctx context.Context, client *q.APIClient) {
	znodes := client.ZnodesAPI
	created := must(znodes.CreateZnode(ctx, "app/text").ZnodeData(q.ZnodeData{Data: "grün"}).Parents(true).Execute())
	equal(created.Stat.DataLength, 5)
	equal(must(znodes.GetZnode(ctx, "app/text").Execute()).GetData(), "grün")
	encoded := q.ZnodeData{Data: []byte{255, 0}, Encoding: q.BASE64.Ptr()}
	equal(must(znodes.PutZnode(ctx, "app/bytes").ZnodeData(encoded).Execute()).Stat.DataLength, 2)
	read := must(znodes.GetZnode(ctx, "app/bytes").Execute())
	equal(read.Encoding, q.BASE64)
	equal(read.GetData(), "/wA=")

	watch := client.WatchAPI.Watch(ctx).Path([]string{"/app/text"}).Data(true)
	start := must(watch.Initial(true).Execute()).GetNext()
	must(znodes.PutZnode(ctx, "app/text").ZnodeData(q.ZnodeData{Data: "blue"}).Prefer("return=representation").Execute())
	equal(must(watch.From(start).Execute()).Events[0].Event.GetData(), "blue")
}

func tree(ctx context.Context, znodes *q.ZnodesAPIService) {
	done(znodes.HeadZnode(ctx, "app/text").Execute())
	equal(must(znodes.GetStat(ctx, "app").Execute()).Stat.NumChildren, 2)
	equal(must(znodes.ListChildren(ctx, "app").With("stat,data").Execute()).Children[1].GetData(), "blue")
	equal(len(must(znodes.GetTree(ctx, "app").With("data,acl").Execute()).Znodes), 3)
	equal(must(znodes.Search(ctx, "app").Text("blue").Execute()).Znodes[0].Path, "/app/text")
	equal(must(znodes.GetSize(ctx, "app/text").Execute()).Znodes, int64(1))
	equal(len(must(znodes.ListChanges(ctx, "app/text").Execute()).Changes), 2)
	acl := q.AclSpec{Acl: []q.AclEntry{{Scheme: "world", Id: q.PtrString("anyone"), Perms: "r"}}}
	must(znodes.PutAcl(ctx, "app/bytes").AclSpec(acl).Execute())
	equal(must(znodes.GetAcl(ctx, "app/bytes").Execute()).Acl[0].Perms, "r")
	question := q.AccessQuestion{Path: "/app/bytes", Perms: "w"}
	equal(must(znodes.CheckAccess(ctx).AccessQuestion(question).Execute()).Granted, "r")
	done(znodes.DeleteZnode(ctx, "app/bytes").Execute())
}

func lock(ctx context.Context, client *q.APIClient) {
	locks, path := client.LocksAPI, "jobs/report"
	held := must(locks.AcquireLock(ctx, path).Wait("10s").Data("host a").Execute())
	_, _, err := locks.AcquireLock(ctx, path).Execute()
	equal(*err.(*q.GenericOpenAPIError).Model().(q.Problem).Name, "LOCK_HELD")
	holder := must(locks.GetLock(ctx, path).Execute()).Holders[0]
	equal(holder.GetToken(), held.Token)
	equal(holder.GetData(), "host a")
	write := q.SetOperation{Op: "set", Path: "/app/text", Data: "red"}
	multi := q.Multi{Operations: []q.Operation{{CheckOperation: &held.Check}, {SetOperation: &write}}}
	equal(must(client.ZnodesAPI.Multi(ctx).Multi(multi).Execute()).Results[1].GetStat().DataLength, 3)
	must(locks.RenewLock(ctx, path).QuorateHold(held.Hold).Execute())
	done(locks.ReleaseLock(ctx, path).QuorateHold(held.Hold).Execute())
	equal(len(must(locks.GetLock(ctx, path).Execute()).Holders), 0)
}

func session(ctx context.Context, sessions *q.SessionsAPIService) {
	opened := must(sessions.OpenSession(ctx).Execute())
	id, secret := opened.SessionId, opened.Secret
	equal(must(sessions.GetSession(ctx, id).QuorateSessionSecret(secret).Execute()).TimeoutMs, 30_000)
	equal(must(sessions.KeepSession(ctx, id).QuorateSessionSecret(secret).Execute()).TimeoutMs, 30_000)
	equal(len(must(sessions.ListSessions(ctx).Id(id).Execute()).Sessions), 1)
	done(sessions.CloseSession(ctx, id).QuorateSessionSecret(secret).Execute())
}

func tenant(ctx, member context.Context, tenants *q.TenantsAPIService) {
	must(tenants.CreateTenant(ctx).TenantSpec(q.TenantSpec{Name: "shop"}).Execute())
	limits, change := q.NewTenantLimits(), q.TenantChange{}
	limits.SetZnodes(7)
	change.SetLimits(*limits)
	must(tenants.UpdateTenant(ctx, "shop").TenantChange(change).Execute())
	equal(must(tenants.GetTenant(ctx, "shop").Execute()).Limits.GetZnodes(), 7)
	equal(len(must(tenants.ListTenants(ctx).Execute()).Tenants), 1)
	equal(must(tenants.GetOwnTenant(member).Execute()).Name, "shop")
	done(tenants.RevokeTenantTokens(ctx, "shop").Execute())
	done(tenants.RevokeTokens(ctx).SubjectRevocation(q.SubjectRevocation{Subject: q.PtrString("local/bob")}).Execute())
	equal(must(tenants.ListRevocations(ctx).Execute()).Revocations[0].GetSubject(), "local/bob")
	done(tenants.DeleteTenant(ctx, "shop").Execute())
}

func gateway(ctx context.Context, operations *q.OperationsAPIService) {
	must(operations.Livez(ctx).Execute())
	must(operations.Readyz(ctx).Execute())
	must(operations.ReadyzLocal(ctx).Execute())
	equal(strings.Contains(must(operations.Docs(ctx).Execute()), "<h1>"), true)
	equal(strings.Contains(must(operations.Metrics(ctx).Execute()), "quorate_"), true)
	equal(must(operations.Openapi(ctx).Execute())["paths"] != nil, true)
	equal(must(operations.GetGateway(ctx).Execute()).Tokens, true)
}

func ensemble(ctx context.Context, cluster *q.ClusterAPIService) {
	equal(len(must(cluster.WhoAmI(ctx).Execute()).Scopes), 4)
	var members []q.MemberSpec
	for _, member := range must(cluster.GetMembers(ctx).Execute()).Members {
		members = append(members, q.MemberSpec{ServerId: member.ServerId})
	}
	equal(len(must(cluster.SetMembers(ctx).MembersSpec(q.MembersSpec{Members: members}).Execute()).Members), 3)
	equal(len(must(cluster.ChangeMembers(ctx).MembersChange(q.MembersChange{Add: members}).Execute()).Members), 3)
	equal(len(must(cluster.GetServers(ctx).HistoryMs(60000).Execute()).Servers), 3)
	equal(len(must(cluster.GetLoad(ctx).Limit(1).Execute()).Clients), 1)
	equal(len(must(cluster.GetClusterEvents(ctx).WithinMs(600000).Execute()).Sources), 3)
	backup := must(cluster.GetSnapshot(ctx).Execute())
	defer os.Remove(backup.Name())
	must(cluster.RestoreSnapshot(ctx).Body(backup).Execute())
	leader := must(cluster.GetCluster(ctx).Execute()).GetLeaderId()
	equal(must(cluster.TransferLeadership(ctx).Execute()).LeaderId != leader, true)
}

func main() {
	configuration := q.NewConfiguration()
	configuration.Servers[0].URL = os.Args[1]
	client := q.NewAPIClient(configuration)
	ctx := context.WithValue(context.Background(), q.ContextAccessToken, os.Args[2])
	dataAndChanges(ctx, client)
	tree(ctx, client.ZnodesAPI)
	lock(ctx, client)
	session(ctx, client.SessionsAPI)
	tenant(ctx, context.WithValue(ctx, q.ContextAccessToken, os.Args[3]), client.TenantsAPI)
	gateway(ctx, client.OperationsAPI)
	ensemble(ctx, client.ClusterAPI)
}
