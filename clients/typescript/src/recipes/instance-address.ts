// The address in the data of a service's instance: `host:port`, or the JSON of Curator's service discovery.

export interface InstanceAddress {
  /** A name or an IP address, without brackets. */
  host: string;
  port: number;
}

const ADDRESS = /^(?:[a-z][a-z\d+.-]*:\/\/)?(?:([\w.-]+)|\[([\da-f:.]+(?:%[\w.-]+)?)\]):(\d+)\/?$/i;

export function parseInstance(data: string): InstanceAddress | "disabled" | "invalid" {
  let text = data.trim();
  if (text.startsWith("{")) {
    try {
      const { address, port, sslPort, enabled } = JSON.parse(text) as Record<string, unknown>;
      if (enabled === false) return "disabled";
      if (typeof address !== "string") return "invalid";
      text = `${/^[^[]*:/.test(address) ? `[${address}]` : address}:${String(port ?? sslPort)}`;
    } catch {
      return "invalid";
    }
  }
  const [, name, host = name, digits] = ADDRESS.exec(text) ?? [];
  const port = Number(digits);
  return host && port > 0 && port < 2 ** 16 ? { host, port } : "invalid";
}
