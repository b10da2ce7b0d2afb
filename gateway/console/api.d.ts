// The types of the HTTP API, as the namespace `Api`. The tests generate them from the OpenAPI document.

export * from "./generated/types.gen.js";
export as namespace Api;
