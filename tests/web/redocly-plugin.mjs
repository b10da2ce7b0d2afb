// Makes the linter check the extension `x-other-content` as it checks `content`.

function extend(type) {
  return { ...type, properties: { ...type.properties, "x-other-content": type.properties.content } };
}

export default function plugin() {
  const oas3 = (types) => ({ ...types, Response: extend(types.Response), RequestBody: extend(types.RequestBody) });
  return { id: "other-content", typeExtension: { oas3 } };
}
