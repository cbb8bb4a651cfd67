/** What becomes of a followed Consul's lists. A real Consul is in `ops/e2e`. */
import { expect, test } from "vitest";
import {
  updateWherePollsAgree,
  type Entries,
  entriesOf,
  equalsIgnoringOutputText,
  listedCheck,
  listedService,
  listingOf,
} from "./agent-state.ts";
import { ConsulApi } from "./consul-api.ts";

const look = (services: readonly object[], ...checks: readonly object[]): Entries =>
  entriesOf(
    services.map((it) => listedService.parse({ ID: "a", Service: "web", ...it })),
    checks.map((it) => listedCheck.parse({ CheckID: "c", ServiceID: "a", Status: "critical", ...it })),
  );
const [GONE, PASSING, FAILING] = [look([]), look([{}]), look([{}], { Output: "1" })];

test("a reload that takes a service or its check away for one look changes nothing", () => {
  for (const moment of [GONE, PASSING]) {
    expect(updateWherePollsAgree(FAILING, moment, FAILING)).toEqual(FAILING);
    expect(updateWherePollsAgree(FAILING, FAILING, moment)).toEqual(FAILING);
    expect(updateWherePollsAgree(FAILING, moment, moment)).toEqual(moment);
  }
  expect(updateWherePollsAgree(GONE, PASSING, FAILING)).toEqual(GONE);
});

test("a service that keeps changing holds up no other", () => {
  const withPort = (Port: number): Entries => look([{ Port }, { ID: "b" }]);
  expect([...updateWherePollsAgree(GONE, withPort(1), withPort(2)).keys()]).toEqual(["b"]);
});

test("a new output is no change, so an idle host writes nothing", () => {
  expect(equalsIgnoringOutputText(FAILING.get("a"), look([{}], { Output: "2" }).get("a"))).toBe(true);
  expect(look([{}], { Status: "passing", Output: "1" })).toEqual(PASSING);
});

test("an output has neither the password nor the query of its URL", () => {
  const Output = 'HTTP GET http://me:secret@h/up?key=secret: 500 Get "https://h/?secret": refused';
  expect(look([{}], { Output }).get("a")?.service?.results).toMatchObject([
    { output: 'HTTP GET http://h/up: 500 Get "https://h/": refused' },
  ]);
});

test("a service that no row can stand for is reported, and holds up no other", () => {
  const all = look([{ Address: "0.0.0.0" }, { ID: "b" }, { ID: "c", Kind: "mesh-gateway" }]);
  expect(listingOf(all)).toMatchObject({
    services: [{ id: "b" }],
    problems: ["service a is left out: Invalid service address"],
  });
});

test.each(["ftp://h", "me:secret@h:8500", "h:port"])("CONSUL_HTTP_ADDR=%s is refused", (CONSUL_HTTP_ADDR) => {
  expect(() => new ConsulApi({ CONSUL_HTTP_ADDR })).toThrow("CONSUL_HTTP_ADDR is not a valid address");
});
