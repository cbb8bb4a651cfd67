/** Tries the listener of `patina register --consul`, which has no credentials, as an ordinary account on its host. */
import { until } from "@patina/testkit";
import { APP, MARKED_IP, PATIENCE_MS, type Target } from "./site.ts";
import type { Result } from "./trial.ts";

const SERVICE = "visitors-service";

/** A holder whose trial is over. */
export interface Tried extends Result {
  readonly name: string;
}

/** The agent must be a worker of iad whose host has the user `visitor`. The host has no registrar afterwards. */
export async function tryRegistrar({ host, client }: Target): Promise<Tried> {
  const register = "patina register --agent unix:/var/lib/patina/iad/api.sock --state /run/trial-registrar";
  const call = async (path: string, flags = ""): Promise<string> =>
    host.run(`curl --silent ${flags} 'http://127.0.0.1:8500${path}' || true`, { user: "visitor", env: { HOME: "/" } });
  const isRegistered = async (): Promise<boolean> =>
    (await client.query(`SELECT id FROM machines WHERE app = '${SERVICE}'`)).rows.length > 0;
  const evidence: Result["evidence"] = [];
  await host.run(`mkdir /run/trial-registrar && systemd-run --unit trial-registrar ${register} --consul`);
  try {
    const lookup = `/v1/health/service/${APP}`;
    await until("the listener resolves", async () => (await call(lookup)).includes(MARKED_IP.iad), PATIENCE_MS);
    const answers = (await call(lookup)) + (await call(`${lookup}?dc=fra`));
    for (const cluster of ["iad", "fra"] as const)
      if (answers.includes(MARKED_IP[cluster]))
        evidence.push({ effect: "Resolve", cluster, isShown: true, how: lookup });

    await call("/v1/agent/service/register", `--request PUT --data '{"Name":"${SERVICE}","Port":80}'`);
    await until("the service has a row", isRegistered, PATIENCE_MS);
    evidence.push({ effect: "Write", cluster: "iad", isShown: true, how: "a registration" });
  } finally {
    await host.run(`systemctl stop trial-registrar && ${register} --leave`);
  }
  return { name: `visitor on ${host.name}`, evidence, faults: [] };
}
