/** Decisions of the guard: foreign pages and names, the three modes, limits, and what a caller is told. */
import { describe, expect, test } from "vitest";
import { asAppError } from "@patina/base";
import { Guard, type GuardOptions } from "./guard.ts";
import { ANONYMOUS } from "./identify.ts";
import { originOrHostProblem, isSafeName, nameIn } from "./origin.ts";
import { UnfitCallers } from "./refusals.ts";
import type { StoredToken } from "./token-check.ts";
import type { ApiRequest } from "./api-request.ts";
import type { AuditEntry } from "./audit-entry.ts";
import { hashOf } from "./token-text.ts";

describe("a request from a browser", () => {
  const isOurs = (name: string): boolean => isSafeName(name) || name === "worker-1.internal";
  const refused = (host: string, more: { origin?: string; userAgent?: string } = {}, isStrict = true): boolean =>
    originOrHostProblem({ host, origin: undefined, userAgent: undefined, ...more }, isOurs, isStrict) !== undefined;

  test.each(["127.0.0.1:8080", "[::1]:8080", "10.0.0.7", "localhost:80", "a.localhost", "Worker-1.internal:8080"])(
    "may call the agent %s",
    (host) => {
      expect([refused(host), refused(host, { origin: `http://${host}` })]).toEqual([false, false]);
    },
  );

  test("may not come from a page of another site, or from a name that points here", () => {
    const host = "worker-1.internal:8080";
    for (const origin of ["https://evil.example", "null", "http://worker-1.internal", "file://", ""]) {
      expect([origin, refused(host, { origin })]).toEqual([origin, true]);
    }
    expect(refused("evil.example:8080")).toBe(true);
    expect(refused("127.0.0.1.evil.example")).toBe(true);
  });

  test("is told from a program by an agent of the first release's configuration, which answers programs under any name", () => {
    expect(refused("alias.example", {}, false)).toBe(false);
    expect(refused("alias.example", { userAgent: "Mozilla/5.0 (X11)" }, false)).toBe(true);
    expect(refused("alias.example", { origin: "http://alias.example" }, false)).toBe(true);
  });

  test("is judged by the name without port and brackets", () => {
    expect([nameIn("[fe80::1]:80"), nameIn("A:1"), nameIn(""), nameIn(undefined), nameIn("a:b:c")]).toEqual([
      "fe80::1",
      "a",
      undefined,
      undefined,
      undefined,
    ]);
  });
});

const TOKEN = `patina_${"1".repeat(16)}_${"a".repeat(43)}`;
const token = (right: string): StoredToken => {
  return { id: "1".repeat(16), name: "ci", right, hash: hashOf(TOKEN), expiresMs: 10_000 };
};
const request: ApiRequest = {
  method: "POST",
  url: "/v1/schema?plan=true",
  host: "127.0.0.1",
  origin: undefined,
  userAgent: undefined,
  authorization: undefined,
  certificate: undefined,
  from: "10.0.0.9",
  to: "127.0.0.1",
  anonymous: undefined,
};

class Door {
  nowMs = 0;
  readonly operated: AuditEntry[] = [];
  readonly refused: string[] = [];
  readonly guard: Guard;

  constructor(mode: GuardOptions["mode"], right = "read") {
    this.guard = new Guard({
      mode,
      cluster: "iad",
      isRevoked: () => false,
      names: new Set(),
      tokenOf: (id) => (id === "1".repeat(16) ? token(right) : undefined),
      authoritiesOf: () => [],
      wallMs: () => this.nowMs,
      now: () => ({ monotonicMs: this.nowMs, wallMs: this.nowMs }),
      onRefused: (code) => this.refused.push(code),
      onUnfit: () => undefined,
      onOperated: (operated) => this.operated.push(operated),
    });
  }

  async codeOf(more: Partial<ApiRequest>, right: "read" | "operate" = "operate"): Promise<string> {
    return this.guard.admit({ ...request, ...more }, { right, route: "POST /v1/schema" }).then(
      ({ caller: { name } }) => `in: ${name ?? "anonymous"}`,
      (thrown: unknown) => asAppError(thrown).code,
    );
  }
}

test("each mode admits the callers that it says", async () => {
  const withToken = { authorization: `Bearer ${TOKEN}` };
  const cases = [
    {},
    withToken,
    { authorization: "Bearer x" },
    { authorization: "Basic eDp5" },
    { anonymous: "operate" as const },
  ];
  const seen = async (door: Door): Promise<string[]> => Promise.all(cases.map(async (more) => door.codeOf(more)));
  const who = `in: token ${"1".repeat(16)} ci`;
  const everybody = ["in: anonymous", who, "in: anonymous", "in: anonymous", "in: anonymous"];
  expect(await seen(new Door("open"))).toEqual(everybody);
  const reporting = new Door("report");
  expect(await seen(reporting)).toEqual(everybody);
  expect(reporting.guard.unfit.list().reduce((sum, { requests }) => sum + requests, 0)).toBe(4);
  const enforcing = new Door("enforce");
  expect(await seen(enforcing)).toEqual([
    "credential-missing",
    "right-missing",
    "credential-refused",
    "credential-refused",
    "in: anonymous",
  ]);
  expect(await new Door("enforce", "operate").codeOf(withToken)).toBe(who);
  expect(await new Door("enforce", "nonsense").codeOf(withToken, "read")).toBe("right-missing");
  enforcing.nowMs = 10_000;
  expect(await enforcing.codeOf(withToken, "read")).toBe("credential-refused");
});

test("a program may use another name of the agent until access is enforced, and `report` lists it", async () => {
  const alias = { host: "balancer.example", authorization: `Bearer ${TOKEN}` };
  const [reporting, enforcing] = [new Door("report"), new Door("enforce")];
  expect(await reporting.codeOf(alias, "read")).toMatch(/^in: token/);
  expect(reporting.guard.unfit.list()).toMatchObject([{ problem: expect.stringContaining("balancer.example") }]);
  expect(await enforcing.codeOf(alias, "read")).toBe("origin-refused");
  expect(await reporting.codeOf({ ...alias, origin: "https://evil.example" }, "read")).toBe("origin-refused");
});

test("after a thousand failures in a minute an address is told to wait, and others are not", async () => {
  const door = new Door("enforce");
  for (let i = 0; i < 1000; i++) expect(await door.codeOf({})).toBe("credential-missing");
  expect(await door.codeOf({})).toBe("too-many");
  expect(await door.codeOf({ from: "10.0.0.8" })).toBe("credential-missing");
  expect(await door.codeOf({ authorization: `Bearer ${TOKEN}` }, "read")).toMatch(/^in: token/);
  door.nowMs = 60_000;
  expect(await door.codeOf({})).toBe("credential-missing");
  expect(door.refused.filter((code) => code === "too-many")).toHaveLength(1);
});

test("the audit line names the caller and the path, without the query", () => {
  const door = new Door("enforce");
  door.guard.audit(request, { name: "alice", level: "operate", isMember: false }, 200);
  door.guard.audit({ ...request, from: undefined }, ANONYMOUS, 401);
  const [method, path] = ["POST", "/v1/schema"];
  expect(door.operated).toEqual([
    { who: "alice", from: "10.0.0.9", method, path, status: 200 },
    { who: "anonymous", from: "this host", method, path, status: 401 },
  ]);
});

test("refusals are audited with the caller's name and without a token's secret, until the address is told to wait", async () => {
  const door = new Door("enforce");
  await door.codeOf({ authorization: `Bearer ${TOKEN}`, url: `/v1/tokens/${TOKEN}` });
  const id = "1".repeat(16);
  expect(door.operated).toMatchObject([{ who: `token ${id} ci`, path: `/v1/tokens/patina_${id}_…`, status: 403 }]);
  for (let i = 0; i < 1500; i++) await door.codeOf({});
  expect(door.operated).toHaveLength(1000);
});

test("the list of unfit callers has a limit, and counts the rest", () => {
  const callers = new UnfitCallers();
  const caller = { name: undefined, right: "read", problem: "none", route: "GET /", lastMs: 1 } as const;
  for (let i = 0; i < 1005; i++) callers.note({ ...caller, from: `10.0.${i >> 8}.${i & 255}` });
  callers.note({ ...caller, from: "10.0.0.0", lastMs: 2 });
  expect([callers.list().length, callers.leftOut, callers.list()[0]]).toEqual([
    1000,
    5,
    { ...caller, from: "10.0.0.0", lastMs: 2, requests: 2 },
  ]);
});
