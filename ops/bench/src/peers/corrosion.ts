/** Agents of Corrosion on loopback, with plaintext among themselves and default settings. */
import { mkdtempSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { freePorts } from "@patina/security/testing";
import { Service } from "@patina/testkit";
import { stringify } from "smol-toml";

export const CORROSION = "corrosion";

/** An agent of either system that has Corrosion's interfaces. */
export interface SqlAgent {
  readonly service: Service;
  readonly url: string;
  readonly adminSocket: string;
}

/** Starts none of them. `schema` is a directory of SQL files. */
export async function installCorrosion(dir: string, size: number, schema: string): Promise<SqlAgent[]> {
  const port = await freePorts(2 * size);
  const at = (offset: number): string => `127.0.0.1:${port + offset}`;
  return Array.from({ length: size }, (_, n) => {
    const home = mkdtempSync(join(dir, "corrosion-"));
    const [adminSocket, file] = [join(home, "admin.sock"), join(home, "config.toml")];
    const config = {
      db: { path: join(home, "state.db"), schema_paths: [schema] },
      gossip: { addr: at(2 * n), client_addr: "127.0.0.1:0", bootstrap: n === 0 ? [] : [at(0)], plaintext: true },
      api: { addr: at(2 * n + 1) },
      admin: { path: adminSocket },
    };
    writeFileSync(file, stringify(config));
    const command = [CORROSION, "agent", "--config", file] as const;
    const service = new Service({ name: `corrosion-${n + 1}`, command, log: join(home, "agent.log"), restarts: false });
    return { service, url: `http://${config.api.addr}`, adminSocket };
  });
}
