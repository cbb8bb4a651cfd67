/** Join tokens and applications as they arrive from outside, and the spellings of a host. */
import { asAppError } from "@patina/base";
import { FUZZ_TEST, searchOf } from "@patina/base/testing";
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { createMemberKey } from "../certificates/authority.ts";
import { Issuer } from "../testing/issuer.ts";
import { readEnrolmentRequest, signEnrolmentRequest } from "./enrolment-request.ts";
import { canonicalHost, isInNetwork } from "./host-names.ts";
import { readJoinToken, signJoinToken } from "./join-token.ts";

const grant = { id: "0123456789abcdef", expiresMs: 5000, networks: ["10.1.0.0/16"] };
const token = await signJoinToken(await new Issuer(0).authority("iad"), grant);

test("a changed token is refused, or says the same", FUZZ_TEST, async () => {
  const original = await readJoinToken(token);
  expect(original).toMatchObject({ ...grant, region: "iad" });
  const changes = fc.tuple(fc.nat(token.length), fc.nat(3), fc.string({ maxLength: 3 }));
  const isHarmless = async ([at, cut, text]: [number, number, string]): Promise<boolean> =>
    readJoinToken(token.slice(0, at) + text + token.slice(at + cut)).then(
      (read) => JSON.stringify(read) === JSON.stringify(original) && read.authorityKey.equals(original.authorityKey),
      (thrown: unknown) => asAppError(thrown).code === "join-token-refused",
    );
  await fc.assert(fc.property(changes, isHarmless), searchOf(300));
});

test("an application's node follows from its key, and its address has one spelling", async () => {
  const apply = async (key: string, address = "w.internal"): Promise<string> =>
    (await readEnrolmentRequest(await signEnrolmentRequest({ token, name: "w", address }, key))).node;
  const [key, other] = [await createMemberKey(), await createMemberKey()];
  expect(await apply(key)).toBe(await apply(key, "10.1.0.1"));
  expect(await apply(key)).not.toBe(await apply(other));
  for (const address of ["W.internal", "w.internal.", "*.internal", "10.1.1", "a, DNS:b"])
    await expect(apply(key, address)).rejects.toMatchObject({ code: "bad-request" });
});

test("addresses are compared as HTTPS clients read them", () => {
  const spellings = ["::ffff:10.1.0.1", "0xa.1.0.1", "[FD00:0:0::1]", "Router.Internal", "a:1", "fe80::1%eth0"];
  expect(spellings.map(canonicalHost)).toEqual([
    "10.1.0.1",
    "10.1.0.1",
    "fd00::1",
    "router.internal",
    undefined,
    undefined,
  ]);
  expect(["10.1.2.3", "10.2.0.1", "fd00::1", ""].map((ip) => isInNetwork(ip, "10.1.0.0/16"))).toEqual([
    true,
    false,
    false,
    false,
  ]);
});
