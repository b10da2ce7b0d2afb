package quorate

import "context"

// Update replaces the data of a znode with the result of a function, which gets the present data: nil if the znode does
// not exist. If another client changes the znode meanwhile, the function is called again with the new data, so no
// update is lost. Update creates a missing znode, with its parents.
//
// Update returns the error of the function, or of a call. With [Error.MaybeApplied], the update has taken effect once
// or not at all.
func (z *znodes) Update(ctx context.Context, path string, change func([]byte) ([]byte, error)) (Znode, error) {
	for conflicts := 1; ; conflicts++ {
		present, err := z.Get(ctx, path)
		isMissing := reasonOf(err) == ErrNoNode
		if err != nil && !isMissing {
			return Znode{}, err
		}
		data, err := change(present.Data)
		if err != nil {
			return Znode{}, err
		}
		var updated Znode
		if isMissing {
			updated, err = z.Create(ctx, path, data, WithParents())
		} else {
			updated, err = z.replace(ctx, path, data, present.Stat.Mzxid)
		}
		// A delayed attempt at a creation can still succeed. One at a replacement cannot: an mzxid never comes back.
		reason := reasonOf(err)
		isConflict := reason == ErrBadVersion || reason == ErrNodeExists || reason == ErrNoNode
		if !isConflict || isMissing && maybeApplied(err) {
			return updated, err
		}
		if sleep(ctx, contentionBackoff.randomWait(conflicts)) != nil {
			return Znode{}, contextError(ctx, err.Error())
		}
	}
}

// replace sets the data if the znode still has this mzxid.
func (z *znodes) replace(ctx context.Context, path string, data []byte, mzxid uint64) (Znode, error) {
	stat, err := z.Set(ctx, path, data, IfMzxid(mzxid))
	return Znode{Path: path, Data: data, Stat: stat}, err
}
