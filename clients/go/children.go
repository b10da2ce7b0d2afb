package quorate

import (
	"context"
	"iter"

	"github.com/quorate/quorate/clients/go/quoratepb"
)

// Child is a child in a list.
type Child struct {
	// Name is the last part of the path.
	Name string
	// Data is set only with [WithData], and if the caller may read the child.
	Data []byte
	// Stat is set only with [WithStat] or [WithData], and if the caller may read the child.
	Stat Stat
}

// Page is a part of the children of a znode.
type Page struct {
	// Children are ordered by the bytes of their names.
	Children []Child
	// Stat is that of the parent.
	Stat Stat
	// More is set if there are children after the last one: see [After].
	More bool
}

// ListOption is an option of [Client.List] and [Client.Children]: [After], [Limit], [WithStat], [WithData] or a
// [Consistency].
type ListOption interface {
	applyToList(*quoratepb.ListChildrenRequest)
}

// Children returns all children of a znode, ordered by the bytes of their names. It reads them in pages, so a child
// that is created or deleted meanwhile may or may not be included.
func (z *znodes) Children(ctx context.Context, path string, options ...ListOption) iter.Seq2[Child, error] {
	return func(yield func(Child, error) bool) {
		request := listRequest(path, options)
		for {
			page, err := z.list(ctx, request)
			if err != nil {
				yield(Child{}, err)
				return
			}
			for _, child := range page.Children {
				if !yield(child, nil) {
					return
				}
				request.After = child.Name
			}
			// Without a child, the next request would be the same.
			if !page.More || len(page.Children) == 0 {
				return
			}
		}
	}
}

// List returns a page of the children of a znode: at most 10,000 children, or 1 MiB.
func (z *znodes) List(ctx context.Context, path string, options ...ListOption) (Page, error) {
	return z.list(ctx, listRequest(path, options))
}

func (z *znodes) list(ctx context.Context, request *quoratepb.ListChildrenRequest) (Page, error) {
	reply := &quoratepb.ListChildrenResponse{}
	if err := z.read(ctx, request, &request.Options, reply); err != nil {
		return Page{}, err
	}
	return pageOf(reply), nil
}

func pageOf(reply *quoratepb.ListChildrenResponse) Page {
	page := Page{Children: make([]Child, len(reply.Children)), Stat: statOf(reply.Stat), More: reply.More}
	for i, child := range reply.Children {
		page.Children[i] = Child{Name: child.Name, Data: child.Data, Stat: statOf(child.Stat)}
	}
	return page
}

func listRequest(path string, options []ListOption) *quoratepb.ListChildrenRequest {
	request := &quoratepb.ListChildrenRequest{Path: path}
	for _, option := range options {
		option.applyToList(request)
	}
	return request
}

type listOption func(*quoratepb.ListChildrenRequest)

func (o listOption) applyToList(r *quoratepb.ListChildrenRequest) { o(r) }

// After begins the list after the child with this name.
func After(name string) ListOption {
	return listOption(func(r *quoratepb.ListChildrenRequest) { r.After = name })
}

// Limit sets the maximum number of children in a page.
func Limit(children int) ListOption {
	return listOption(func(r *quoratepb.ListChildrenRequest) { r.Limit = uint32(children) })
}

// WithStat includes the metadata of the children.
func WithStat() ListOption {
	return listOption(func(r *quoratepb.ListChildrenRequest) { r.WithStat = true })
}

// DataOption is an option of [Client.List], [Client.Children], [Client.Tree] and [Client.Watch].
type DataOption struct{}

// WithData includes the data of znodes.
func WithData() DataOption { return DataOption{} }

func (DataOption) applyToList(r *quoratepb.ListChildrenRequest) { r.WithData = true }
func (DataOption) applyToTree(r *quoratepb.StreamTreeRequest)   { r.WithData = true }
