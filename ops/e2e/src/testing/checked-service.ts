/** A web server on a host of the real network, with the service file of the first steps and a registrar. */
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { must } from "@patina/base";
import { type Host, manualBlocks, PATINA, type Service, until } from "@patina/testkit";
import { WITHIN_MS } from "./replicas.ts";

/** It listens only at the address of the host's interface, and answers with the host's name. */
export function startWebServer(host: Host): Service {
  const program = `require("node:http").createServer((_, it) => it.end("${host.name}")).listen(9000, "${host.ip}")`;
  return host.startService("web", [process.execPath, "-e", program]);
}

export function startRegistrar(host: Host, ...flags: readonly string[]): Service {
  const dir = join(host.dir, "services");
  mkdirSync(dir, { recursive: true });
  const [file] = manualBlocks("first-steps#A fleet on your hosts", "toml");
  writeFileSync(join(dir, "hello.toml"), must(file, "a service file").replace("port = 80", "port = 9000"));
  const places = ["--agent", `unix:${host.socket}`, "--state", host.dir, "--services", dir];
  return host.startService("registrar", [process.execPath, PATINA, "register", ...places, ...flags]);
}

/** `wanted` is the state and the address of the host's row. */
export async function untilRow(host: Host, wanted: string): Promise<void> {
  const sql = "SELECT state || ' ' || address FROM machines WHERE worker = ?";
  let row = "";
  const isThere = async (): Promise<boolean> =>
    (row = (await host.client.query([sql, [host.name]])).rows.join()) === wanted;
  await until(() => `the row of ${host.name} is ${wanted}, and not ${row}`, isThere, WITHIN_MS);
}
