/** The encoding of names and addresses, and the reading of queries, against `dns-packet`. */
import * as dns from "dns-packet";
import { FUZZ_TEST, searchOf } from "@patina/base/testing";
import * as fc from "fast-check";
import { expect, test } from "vitest";
import {
  addressType,
  CODE,
  decodeName,
  encodeAddress,
  encodeRecord,
  encodeReply,
  HEADER_BYTES,
  QUESTION_NAME,
  readQuery,
} from "./wire.ts";
import { questionFor } from "./testing/tiers.ts";

const canonical = (ip: string): string => new URL(`http://${ip.includes(":") ? `[${ip}]` : ip}`).host;

test("any name and any address arrive as they are", async () => {
  const label = fc.stringMatching(/^[A-Za-z0-9_ä-]{1,20}$/);
  const labels = fc.array(label, { minLength: 1, maxLength: 5 });
  const property = fc.property(labels, fc.oneof(fc.ipV4(), fc.ipV6()), (parts, ip) => {
    const [name, address] = [parts.join("."), encodeAddress(ip)];
    const query = readQuery(questionFor(`${name}.`));
    if (query === undefined) throw new Error(`${name} was not understood`);
    expect([decodeName(query.name), decodeName(query.lowerName)]).toEqual([name, name.toLowerCase()]);
    const answers = [encodeRecord(QUESTION_NAME, addressType(address), 5, address)];
    const [answer] = dns.decode(encodeReply(query, { code: CODE.NOERROR, answers })).answers as dns.StringAnswer[];
    expect([answer?.name, answer?.ttl, canonical(answer?.data ?? "")]).toEqual([name, 5, canonical(ip)]);
  });
  await fc.assert(property);
});

test("a query that is cut short is not understood", () => {
  const whole = questionFor("web", "A", { bytes: 1232 });
  for (let length = HEADER_BYTES; length < whole.length; length++)
    expect(readQuery(whole.subarray(0, length))).toBeUndefined();
});

test("a damaged query is not understood, or gets a reply that can be read", FUZZ_TEST, async () => {
  const whole = questionFor("web", "A", { bytes: 1232 });
  const property = fc.property(fc.array(fc.tuple(fc.nat(whole.length - 1), fc.nat(255))), (changes) => {
    const damaged = Buffer.from(whole);
    for (const [at, byte] of changes) damaged[at] = byte;
    const query = readQuery(damaged);
    const reply = query && dns.decode(encodeReply(query, { code: CODE.REFUSED }));
    expect(reply?.id).toBe(query?.id);
  });
  await fc.assert(property, searchOf(2000));
});
