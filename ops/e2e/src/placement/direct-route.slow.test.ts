/** A router answers a repeated request for `/placement` in front of its framework. Callers must not be able to tell. */
import { once } from "node:events";
import { get, type IncomingMessage } from "node:http";
import { text } from "node:stream/consumers";
import { expect, onTestFinished, test } from "vitest";
import { httpOf, startQuietFleet, untilConsistent } from "../testing/fleets.js";

test("both routes give the same answer, after every kind of change", async () => {
  const fleet = await startQuietFleet({ global: 1, iad: 1, fra: 1 });
  onTestFinished(async () => fleet.stop());
  const token = await fleet.token("global", "read");
  // An announced body, even an empty one, keeps a request from the direct route.
  const ask = async (query: string, more = {}): Promise<string> => {
    const headers = { authorization: `Bearer ${token}`, ...more };
    const url = `${httpOf(fleet.host("global-1"))}/v1/apps/twice/placement${query}`;
    const [response] = (await once(get(url, { headers }), "response")) as [IncomingMessage];
    return `${response.statusCode} ${response.headers["content-type"]} ${await text(response)}`;
  };
  const changes: [region: string, sql: string, shows: RegExp][] = [
    [
      "iad",
      "INSERT INTO machines (id, app, state, address) VALUES ('t1', 'twice', 'started', '10.0.0.1:80')",
      /10.0.0.1/,
    ],
    ["iad", "UPDATE machines SET meta = '{\"city\": \"Zürich\"}' WHERE id = 't1'", /Zürich/],
    [
      "fra",
      "INSERT INTO machines (id, app, state, address) VALUES ('t2', 'twice', 'started', '10.0.0.2:80')",
      /10.0.0.2/,
    ],
    ["iad", "UPDATE machines SET state = 'stopped' WHERE id = 't1'", /stopped/],
    ["fra", "DELETE FROM machines WHERE id = 't2'", /^(?!.*t2)/],
    ["iad", "DELETE FROM machines WHERE id = 't1'", /^404/],
  ];
  for (const [region, sql, shows] of changes) {
    await fleet.client(`${region}-1`).transact([[sql, []]]);
    await untilConsistent(fleet);
    expect(await ask("?near=fra")).toMatch(shows); // The text of the last round must not be given again.
    for (const query of ["?near=fra", "?near=iad", "?regions=fra", "?near=iad&require=live"]) {
      const answers = [await ask(query), await ask(query), await ask(query, { "content-length": "0" })];
      expect(answers).toEqual(Array(3).fill(answers[2]));
    }
  }
  const counted = await fleet
    .host("global-1")
    .metric("patina_http_request_seconds_count", 'route="GET /v1/apps/:app/placement"');
  expect(counted).toBeGreaterThanOrEqual(changes.length * 13);
});
