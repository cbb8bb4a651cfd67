/** Which worker gets a drain, or a query about a standalone fleet. A small server sends each agent's answers. */
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { findFleetAgent, type FleetAgent, rankByFitness } from "@patina/operator";
import { expect, onTestFinished, test } from "vitest";
import { wellConnectedAgent } from "./draining.ts";

const STATES = {
  healthy: { cut_off: false, impaired: false },
  stale: { cut_off: false, impaired: true },
  isolated: { cut_off: true, impaired: true },
};
type State = keyof typeof STATES;

async function agentThatIs(state: State): Promise<FleetAgent> {
  const body = JSON.stringify({ ready: true, standalone: true, global: [], ...STATES[state] });
  const server = createServer((_, response) =>
    response.writeHead(200, { "content-type": "application/json" }).end(body),
  );
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => server.close().closeAllConnections());
  return { name: state, api: `http://127.0.0.1:${(server.address() as AddressInfo).port}` };
}

test.each<[State[], State]>([
  [["isolated", "stale", "healthy"], "healthy"],
  [["isolated", "stale"], "stale"],
  [["isolated"], "isolated"],
])("of the workers %j, commands use the one that is %s", async (states, best) => {
  const agents = await Promise.all(states.map(agentThatIs));
  const fleet = { regions: { iad: agents }, global: [] };
  const expected = agents.find(({ name }) => name === best)?.api;
  expect((await wellConnectedAgent(fleet, "iad")).url).toBe(expected);
  expect((await findFleetAgent(fleet)).url).toBe(expected);
});

test.each<[number, State[]]>([
  [1, ["healthy", "stale", "isolated"]],
  [4, ["healthy", "stale", "isolated"]],
])("asking %i workers at once until one is fit ranks them as %j", async (atOnce, ranked) => {
  const agents = await Promise.all((["isolated", "stale", "healthy"] as const).map(agentThatIs));
  expect((await rankByFitness(agents, { atOnce })).map(({ agent }) => agent.name)).toEqual(ranked);
});
