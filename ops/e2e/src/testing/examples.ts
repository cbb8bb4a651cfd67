/** Runs the example programs of the client, as the guide starts them. */
import { join } from "node:path";
import { freePorts } from "@patina/security/testing";
import { CHECKOUT, type Fleet, type Host, type Started, startProgram, until } from "@patina/testkit";
import { must } from "@patina/base";
import { onTestFinished } from "vitest";

export const EXAMPLES = join(CHECKOUT, "packages/client/examples");

/** `agents` are of one cluster. It ends with the test. */
export async function startExample(
  fleet: Fleet,
  name: "proxy" | "scheduler",
  agents: readonly Host[],
  args: readonly string[],
): Promise<Started> {
  const { cluster } = must(agents[0], "an agent");
  const started = startProgram(process.execPath, [join(EXAMPLES, `${name}.mjs`), ...args], {
    ...fleet.env,
    PATINA_ADDR: agents.map(({ api }) => api).join(),
    PATINA_TOKEN: await fleet.token(cluster, name === "proxy" ? "read" : "write"),
    PATINA_CA: join(fleet.authority(cluster), "ca.crt"),
  });
  onTestFinished(async () => started.stop());
  return started;
}

export async function startExampleProxy(
  fleet: Fleet,
  agents: readonly Host[],
  app: string,
): Promise<{ readonly url: string; readonly headers: { readonly host: string } }> {
  const port = await freePorts(1);
  const { output } = await startExample(fleet, "proxy", agents, [app, String(port)]);
  await until(
    () => `the example proxy listens: ${output()}`,
    () => output().includes(`:${port}/`),
  );
  return { url: `http://127.0.0.1:${port}/`, headers: { host: app } };
}
