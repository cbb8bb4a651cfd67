/** Tests and benchmarks run agents with the settings that users get. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { agentCommand, CHECKOUT, unitEnvironment } from "./programs.js";

test.each([
  ["regional", "infra/systemd/patina-regional@.service"],
  ["global", "infra/systemd/patina-global.service"],
  ["regional", "infra/images/Dockerfile"],
] as const)("a %s agent gets the variables of %s", (role, path) => {
  // Only the unit's own commands read AGENT_USER.
  const shipped = readFileSync(join(CHECKOUT, path), "utf8").match(/(?<=^Environment=|^ENV )(?!AGENT_USER).*/gm);
  const variables = Object.entries(unitEnvironment(agentCommand(role, "agent.toml")));
  expect(variables.map((pair) => pair.join("="))).toEqual(shipped);
});

test("an earlier release runs without today's memory setting", () => {
  const command = agentCommand("regional", "agent.toml", join(CHECKOUT, "release/00e4f0f2"));
  expect(unitEnvironment(command)).toEqual({ NODE_ENV: "production" });
});
