/**
 * Builds the S3 access policy that confines credentials to one store, for `patina checkpoint policy`. The templates in
 * `infra/terraform/policies/` contain the same statements.
 */
import { AppError } from "@patina/base";
import { BY_CLUSTER } from "../layout/by-cluster.ts";
import { CREATE_ONLY_PROBE } from "./bucket.ts";
import { parseS3Url, type S3Location } from "./s3-url.ts";

/** `full` suits agents that prune their own checkpoints. A `writer` cannot delete, so it needs a separate `pruner`. */
export const STORE_ROLES = ["full", "writer", "pruner"] as const;
export type StoreRole = (typeof STORE_ROLES)[number];

/**
 * Everything that Patina keeps at a store's URL, in either layout. A single `*` would also cover any other store nested
 * in this one, such as `patina/iad` in `patina`. Operators have installed these patterns, so a new kind of object must
 * match one of them.
 */
const ALL_OBJECTS = ["v1/*", "sealing/*", "moves/*", "doctor/*", CREATE_ONLY_PROBE, `${BY_CLUSTER}/*`];
const WRITTEN_BY_PRUNER = ["", `${BY_CLUSTER}/*/`].flatMap((store) => [
  `${store}v1/*/trash/*`,
  store + CREATE_ONLY_PROBE,
]);

const OBJECT_ACTIONS: Readonly<Record<StoreRole, readonly string[]>> = {
  full: ["s3:GetObject", "s3:PutObject", "s3:DeleteObject"],
  writer: ["s3:GetObject", "s3:PutObject"],
  pruner: ["s3:GetObject", "s3:DeleteObject"],
};

/** The settings that `patina checkpoint doctor` inspects. */
const READ_SETTINGS = ["s3:GetBucketVersioning", "s3:GetBucketObjectLockConfiguration", "s3:GetLifecycleConfiguration"];

/** Statements have no `Sid`, which would have to be unique when an operator combines the policies of several stores. */
interface Statement {
  readonly Effect: "Allow" | "Deny";
  readonly Principal?: { readonly AWS: string };
  readonly Action: readonly string[];
  readonly Resource: readonly string[];
  readonly Condition?: { readonly StringLike: { readonly "s3:prefix": readonly string[] } };
}

interface AccessPolicy {
  readonly Version: "2012-10-17";
  readonly Statement: readonly Statement[];
}

/** Returns a policy to attach to a user or role. With that identity's ARN as `principal`, it is for the bucket instead. */
export function accessPolicy(url: string, role: StoreRole, principal?: string): AccessPolicy {
  if (!/^s3:/i.test(url))
    throw new AppError("bad-request", "only an s3:// store has an access policy", {
      hint: "Name a store such as s3://bucket/prefix. For a directory, grant access with `patina checkpoint share URL --group GROUP`.",
    });
  if (principal !== undefined && !/^arn:[\w-]+:(iam|sts)::[\w-]*:[^\s*]+$/.test(principal))
    throw new AppError("bad-request", `${JSON.stringify(principal)} is not the ARN of one user or role`, {
      hint: "Write the principal like arn:aws:iam::123456789012:role/patina-iad, without wildcards.",
    });
  const named = principal === undefined ? {} : { Principal: { AWS: principal } };
  return { Version: "2012-10-17", Statement: statementsFor(parseS3Url(url), role).map((it) => ({ ...named, ...it })) };
}

function statementsFor(place: S3Location, role: StoreRole): Statement[] {
  const bucket = `arn:${partitionOf(place)}:s3:::${place.bucket}`;
  const arnsOf = (keys: readonly string[]): string[] => keys.map((key) => `${bucket}/${place.prefix}${key}`);
  const statements: Statement[] = [
    { Effect: "Allow", Action: OBJECT_ACTIONS[role], Resource: arnsOf(ALL_OBJECTS) },
    // Under this condition, a server may answer 403 instead of 404 for a missing object. `S3Bucket` then lists that
    // object's key, so every readable key must also be allowed as a prefix.
    {
      Effect: "Allow",
      Action: ["s3:ListBucket"],
      Resource: [bucket],
      Condition: { StringLike: { "s3:prefix": ALL_OBJECTS.map((key) => place.prefix + key) } },
    },
    role === "pruner"
      ? { Effect: "Allow", Action: ["s3:PutObject"], Resource: arnsOf(WRITTEN_BY_PRUNER) }
      : { Effect: "Allow", Action: READ_SETTINGS, Resource: [bucket] },
  ];
  // On MinIO, the permission to delete an object includes its earlier versions, unless that is denied.
  if (role !== "writer")
    statements.push({ Effect: "Deny", Action: ["s3:DeleteObjectVersion"], Resource: arnsOf(ALL_OBJECTS) });
  return statements;
}

/** AWS's regions in China and in GovCloud have their own ARNs. Other servers use `aws`, whatever their region's name. */
export function partitionOf({ region = "", endpoint }: S3Location): string {
  const isAws = endpoint === undefined || /\.amazonaws\.com(\.cn)?$/.test(new URL(endpoint).hostname);
  if (isAws && region.startsWith("cn-")) return "aws-cn";
  return isAws && region.startsWith("us-gov-") ? "aws-us-gov" : "aws";
}
