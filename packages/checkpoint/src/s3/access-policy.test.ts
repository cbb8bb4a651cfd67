/** Checks which keys the printed policies cover. `separate-stores.proof` installs them on a real server. */
import { expect, test } from "vitest";
import { accessPolicy, STORE_ROLES, type StoreRole } from "./access-policy.ts";

const KEYS = [
  "v1/iad/m/a.json",
  "v1/iad/trash/a.json",
  "sealing/a.json",
  "moves/done.json",
  "doctor/a/b",
  ".create-only",
];

/** The actions that a policy for a store in `bucket` allows on a key, which includes listing it. */
function allowed(url: string, role: StoreRole, key: string): string[] {
  const covers = (pattern: string): boolean =>
    new RegExp(`^${pattern.replace("arn:aws:s3:::bucket/", "").replaceAll("*", ".*")}$`).test(key);
  return accessPolicy(url, role).Statement.flatMap(({ Effect, Action, Resource, Condition }) =>
    Effect === "Allow" && (Condition?.StringLike["s3:prefix"] ?? Resource).some(covers) ? Action : [],
  );
}

test.each(["", "patina/", "patina/iad/"])("the policies for the prefix '%s' cover only that store", (own) => {
  for (const role of STORE_ROLES) {
    const actionsOn = (key: string): string[] => allowed(`s3://bucket/${own}`, role, key);
    for (const key of KEYS)
      expect(actionsOn(own + key)).toEqual(expect.arrayContaining(["s3:GetObject", "s3:ListBucket"]));
    const others = ["", "patina/", "patina/iad/", "patina/iad-2/", "patina/iad/2/"].filter((it) => it !== own);
    expect(others.flatMap((other) => ["", ...KEYS].flatMap((key) => actionsOn(other + key)))).toEqual([]);
  }
});

test("a policy gives the clusters' stores below its URL the same permissions", () => {
  for (const role of STORE_ROLES)
    for (const key of KEYS)
      expect(allowed("s3://bucket", role, `by-cluster/iad/${key}`)).toEqual(allowed("s3://bucket", role, key));
});

test("a writer cannot delete, and a pruner cannot write checkpoints", () => {
  const keysFor = (role: StoreRole, action: string): string[] =>
    KEYS.filter((key) => allowed("s3://bucket", role, key).includes(action));
  expect(STORE_ROLES.map((role) => keysFor(role, "s3:DeleteObject"))).toEqual([KEYS, [], KEYS]);
  expect(keysFor("pruner", "s3:PutObject")).toEqual(["v1/iad/trash/a.json", ".create-only"]);
});

test.each([
  ["region=eu-central-1", "aws"],
  ["region=cn-north-1", "aws-cn"],
  ["region=us-gov-west-1&endpoint=https://s3-fips.us-gov-west-1.amazonaws.com", "aws-us-gov"],
  ["region=cn-north-1&endpoint=https://s3.example.net", "aws"],
])("%s is in the partition %s", (parameters, partition) => {
  const [objects] = accessPolicy(`s3://bucket?${parameters}`, "full").Statement;
  expect(objects?.Resource).toContain(`arn:${partition}:s3:::bucket/v1/*`);
});

test("a bucket's policy names the principal in every statement", () => {
  const AWS = "arn:aws:iam::123456789012:role/iad";
  for (const { Principal } of accessPolicy("s3://bucket", "full", AWS).Statement) expect(Principal).toEqual({ AWS });
});

test("wildcards and directories are rejected", () => {
  expect(() => accessPolicy("s3://bucket/iad*", "full")).toThrow("not an object key");
  expect(() => accessPolicy("s3://bucket/iad", "full", "*")).toThrow("not the ARN");
  expect(() => accessPolicy("file:///mnt/patina", "full")).toThrow("only an s3:// store");
});
