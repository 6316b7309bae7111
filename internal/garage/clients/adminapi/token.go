package adminapi

import (
	"context"
	"net/url"
	"slices"
)

// An AdminToken is an Admin API token that is stored in Garage.
type AdminToken struct{ ID, Name string }

// ListAdminTokens returns the stored tokens. It omits those in the configuration, which have no ID.
func (c *Client) ListAdminTokens(ctx context.Context) ([]AdminToken, error) {
	tokens, err := invoke(ctx, c, readCall("ListAdminTokens", nil), nil, readEach(func(o *object) AdminToken {
		id, _ := maybe[string](o, "id").Get()
		return AdminToken{ID: id, Name: required[string](o, "name")}
	}))
	return slices.DeleteFunc(tokens, func(token AdminToken) bool { return token.ID == "" }), err
}

// DeleteAdminToken revokes a stored token.
func (c *Client) DeleteAdminToken(ctx context.Context, id string) error {
	return c.send(ctx, writeCall("DeleteAdminToken", url.Values{"id": {id}}))
}
