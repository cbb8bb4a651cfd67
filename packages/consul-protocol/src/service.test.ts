/** Each field of a definition is followed with the default of its dialect, reported, or refused by name. */
import { expect, test } from "vitest";
import { completeCheck, readSeparateCheck } from "./check.ts";
import type { Dialect } from "./fields.ts";
import { readService } from "./service.ts";
import { consulServiceFields } from "./shapes.ts";

const HTTP = "http://127.0.0.1/";
const checkOf = (check: object, dialect: Dialect = "request"): unknown =>
  readService({ name: "web", check }, dialect).service.checks[0];

test("Consul's definitions have Consul's defaults, and Patina's own keep theirs", () => {
  for (const dialect of ["request", "consul-file"] as const)
    expect(checkOf({ HTTP }, dialect)).toMatchObject({ timeoutMs: 10_000, failuresToFail: 1, redirects: "follow" });
  expect(checkOf({ HTTP }, "patina")).toMatchObject({ timeoutMs: 2000, failuresToFail: 3, redirects: "pass" });
  const set = { HTTP, failures_before_critical: 2, success_before_passing: 4, disable_redirects: true, body: "b" };
  expect(checkOf(set, "patina")).toMatchObject({ failuresToFail: 2, successesToPass: 4, redirects: "fail", body: "b" });
});

test("only a check in Patina's format that sets no timing of its own runs every three seconds", () => {
  for (const check of [{ HTTP }, { tcp: true }, { grpc: ":50051" }, { HTTP, success_before_passing: 2 }])
    expect(checkOf(check, "patina")).toMatchObject({ intervalMs: 3000, timeoutMs: 2000, failuresToFail: 3 });
  for (const tuned of [{ timeout: "5s" }, { failures_before_critical: 1 }, { failures_before_warning: 2 }])
    expect(checkOf({ HTTP, ...tuned }, "patina")).toMatchObject({ intervalMs: 10_000 });
  expect(checkOf({ HTTP, interval: "30s" }, "patina")).toMatchObject({ intervalMs: 30_000, timeoutMs: 2000 });
  for (const dialect of ["request", "consul-file"] as const)
    expect(checkOf({ HTTP }, dialect)).toMatchObject({ intervalMs: 10_000 });
});

test("a failing service is removed after a minute at the soonest, also one that an earlier release saved", () => {
  expect(checkOf({ HTTP, DeregisterCriticalServiceAfter: "5s" })).toMatchObject({ removeAfterMs: 60_000 });
  expect(checkOf({ HTTP, DeregisterCriticalServiceAfter: "90m" })).toMatchObject({ removeAfterMs: 5_400_000 });
  const saved = { id: "a", kind: "http", removeAfterMs: 5000 } as const;
  expect(completeCheck(saved)).toMatchObject({ kind: "http", body: "", removeAfterMs: 60_000 });
});

test("what Go and .NET send for unset fields asks for nothing", () => {
  const Check = { TTL: 5e9, Interval: "", Timeout: 0, Args: null, H2PingUseTLS: false, Header: {} };
  const sent = { Name: "web", Kind: "", EnableTagOverride: false, Weights: { Passing: 1, Warning: 1 }, Check };
  expect(readService({ ...sent, Checks: [{ HTTP: null }] }, "request")).toMatchObject({
    service: { checks: [{ id: "service:web", kind: "ttl", intervalMs: 5000 }] },
    unfollowed: [],
  });
});

test("fields without effect are named, without their values", () => {
  const check = { id: "c", tcp: ":80", intervall: "1s", deregister_critical_service_after: "5m" };
  const document = {
    name: "web",
    prot: 9000,
    token: "secret",
    weights: { passing: 5, warning: 2 },
    constructor: 1,
    check,
  };
  const { service, unfollowed } = readService(document, "consul-file");
  expect(service.checks).toMatchObject([{ id: "c", target: "localhost:80", removeAfterMs: undefined }]);
  expect(unfollowed.map((text) => /"([\w.]+)" is ignored/.exec(text)?.[1])).toEqual([
    "prot",
    "token",
    "constructor",
    "weights.warning",
    "intervall",
    "deregister_critical_service_after",
  ]);
  expect(unfollowed.join()).not.toContain("secret");
});

test.each(["Args", "Script", "DockerContainerID", "UDP", "H2PING", "OSService", "alias_service"])(
  "a check with %s is refused by that name",
  (name) => expect(() => checkOf({ [name]: "x", Interval: "1s" })).toThrow(`"${name}"`),
);

test("a separate check needs a name and a whole target", () => {
  expect(readSeparateCheck({ Name: "disk", TTL: "1m" }, "request")).toMatchObject({
    serviceId: "",
    check: { id: "disk" },
  });
  expect(() => readSeparateCheck({ TTL: "1m" }, "request")).toThrow("Missing check name");
  expect(() => readSeparateCheck({ Name: "a", HTTP: "/x" }, "request")).toThrow("whole URL");
});

test("a field that is there twice, or belongs to another kind of check, is reported", () => {
  const check = { tcp: ":80", tcp_use_tls: true, method: "POST", header: { A: ["1"] }, grpc_use_tls: true };
  const { service, unfollowed } = readService({ name: "web", port: 1, Port: 2, check }, "request");
  expect([service.port, unfollowed.map((text) => /"(\w+)" is ignored/.exec(text)?.[1])]).toEqual([
    2,
    ["port", "method", "header", "grpc_use_tls"],
  ]);
});

test("a check with two kinds or with none is refused by what it has", () => {
  expect(() => checkOf({ HTTP, tcp: ":80" })).toThrow("It has HTTP and TCP");
  expect(() => checkOf({ htpp: HTTP })).toThrow('"htpp"');
});

test.each([
  [{ weight: 0.5 }, ["patina.weight=0.5"], []],
  [{ Weights: { Passing: 10, Warning: 1 } }, ["patina.weight=10"], []],
  [{ weights: [{ passing: 3 }] }, ["patina.weight=3"], []],
  [{ Weights: { Passing: 0, Warning: 0 } }, [], []],
  [{ Weights: { Passing: 1, Warning: 1 }, tags: ["patina.weight=2", "a"] }, ["a", "patina.weight=2"], []],
  [{ weight: 1, tags: ["patina.weight=2"] }, [], ["the tag patina.weight= is ignored: the weight is 1"]],
  [{ weight: 0 }, ["patina.weight=0.001"], ["0.001, is used. To take all traffic from a machine, stop it"]],
  [{ weight: "0" }, ["patina.weight=0.001"], ['"weight" is 0, so the smallest weight']],
  [{ weight: 0.0001 }, ["patina.weight=0.001"], ["the smallest weight"]],
  [{ weight: -1 }, ["patina.weight=0.001"], ["the smallest weight"]],
  [{ tags: ["patina.weight=0"] }, ["patina.weight=0.001"], ["the smallest weight"]],
  [{ weight: 2, tags: ["patina.weight=0"] }, ["patina.weight=2"], ["is ignored: the weight is 2"]],
  [{ Weights: { Passing: 0, Warning: 1 } }, [], ['"weights.passing" is ignored']],
  [{ weight: " " }, [], ['"weight" is ignored: write a number from 0.001 to 65535']],
  [{ weight: true, weights: { passing: 4 } }, ["patina.weight=4"], ['"weight" is ignored']],
  [{ weights: { passing: 70_000 } }, [], ['"weights.passing" is ignored']],
  [{ weights: 5 }, [], ['"weights" is ignored']],
  [{ weights: { pasing: 5 } }, [], ['"weights" has fields other than']],
  [{ tags: ["patina.weight=much"] }, [], ["the tag patina.weight= is ignored: write a number"]],
])("%j gives the tags %j, and is never refused", (fields, tags, said) => {
  const { service, unfollowed } = readService({ name: "web", ...fields }, "request");
  expect([service.tags, unfollowed]).toEqual([tags, said.map((text) => expect.stringContaining(text))]);
});

test.each([
  [{}, { Passing: 1, Warning: 1 }],
  [{ Weights: { Passing: 10, Warning: 0 } }, { Passing: 10, Warning: 0 }],
  [{ weight: 2.6 }, { Passing: 3, Warning: 1 }],
  [{ weight: 0.05 }, { Passing: 1, Warning: 1 }],
])("Consul's clients get %j as %j, without the reserved tag", (fields, Weights) => {
  const { service } = readService({ name: "web", tags: ["a"], ...fields }, "request");
  expect(consulServiceFields(service)).toMatchObject({ Tags: ["a"], Weights });
});

test("a service reads back as it was registered", () => {
  const sent = {
    Tags: ["patina.weight=3", "a"],
    EnableTagOverride: true,
    TaggedAddresses: { Public: { Address: "192.0.2.1", Port: 0 } },
  };
  expect(consulServiceFields(readService({ Name: "web", ...sent }, "request").service)).toMatchObject(sent);
});

test("tagged addresses are reported unless the catalog has the same ones", () => {
  const own = { Address: "192.0.2.1", Port: 80 };
  const reports = (TaggedAddresses: unknown): string[] =>
    readService({ Name: "web", ...own, TaggedAddresses }, "request").unfollowed;
  expect(reports({ lan_ipv4: own, wan_ipv4: own })).toEqual([]);
  for (const lost of [{ grpc: own }, { lan_ipv4: own, wan_ipv4: { ...own, Port: 81 } }, "text"])
    expect(reports(lost)).toHaveLength(1);
});

test("of several ports the default one counts, and bad values of formerly ignored fields refuse nothing", () => {
  const portOf = (more: object): unknown => readService({ Name: "web", ...more }, "request").service.port;
  expect(portOf({ Ports: [{ Port: 9 }, { Name: "http", Port: 80, Default: true }] })).toBe(80);
  expect(portOf({ Port: 1, Ports: [{ Port: 80, Default: true }] })).toBe(1);
  expect(portOf({ Ports: "80", TaggedAddresses: 1, EnableTagOverride: "yes" })).toBeUndefined();
});
