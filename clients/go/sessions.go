// An operator's calls on the sessions of other clients.

package quorate

import (
	"context"

	"github.com/quorate/quorate/clients/go/quoratepb"
)

// Sessions returns all open sessions, ordered by id. It needs the scope cluster:read; in a tenant, tenant:admin.
func (c *Client) Sessions(ctx context.Context) (sessions []*quoratepb.ListedSession, err error) {
	for request := new(quoratepb.ListSessionsRequest); ; request.After = sessions[len(sessions)-1].SessionId {
		reply := &quoratepb.ListSessionsResponse{}
		if err := c.invoke(ctx, &call{request: request, response: reply, kind: reads}); err != nil {
			return nil, err
		}
		if sessions = append(sessions, reply.Sessions...); !reply.More || len(reply.Sessions) == 0 {
			return sessions, nil
		}
	}
}

// EndSession closes any session, and deletes its ephemeral znodes. It needs the scope cluster:admin; in a tenant,
// tenant:admin. It fails with [ErrSessionExpired] if the session is not open.
func (c *Client) EndSession(ctx context.Context, id uint64) error {
	request, reply := &quoratepb.EndSessionRequest{SessionId: id}, &quoratepb.EndSessionResponse{}
	return c.invoke(ctx, &call{request: request, response: reply, kind: writes, canRepeat: always})
}
