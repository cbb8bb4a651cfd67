/** The names for which a signed header is accepted. */
import { expect, test } from "vitest";
import { agentConfigSchema } from "../config/config.ts";
import { ownHostNames } from "./own-addresses.ts";

test.each([
  ["0.0.0.0:8080", "0.0.0.0", false],
  ["[::]:8080", "::", false],
  ["127.0.0.2:8080", "127.0.0.2", true],
  ["0.0.0.0:8080", "iad-1", true],
  ["0.0.0.0:8080", "patina-iad", true],
])("an agent that listens on %s has the name %s: %s", (address, name, isOwn) => {
  const config = agentConfigSchema.parse({
    node_dir: "/node",
    cluster: { name: "iad" },
    gossip: { address: "127.0.0.1:8787", insecure: true },
    api: { address, advertise: "https://iad-1:8080" },
    schema: { paths: ["/schema"] },
  });
  expect(ownHostNames(config).has(name)).toBe(isOwn);
});
