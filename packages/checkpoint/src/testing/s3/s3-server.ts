/** What all real S3 servers of the tests offer: credentials for this process and its children, and new buckets. */
import { appendFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import {
  CreateBucketCommand,
  PutBucketPolicyCommand,
  PutBucketVersioningCommand,
  PutObjectLockConfigurationCommand,
  type S3Client,
} from "@aws-sdk/client-s3";
import { Retries } from "../../s3/retries.ts";
import { createS3Client } from "../../s3/s3-client.ts";
import { s3Error } from "../../s3/s3-error.ts";
import { DEFAULT_S3_LIMITS } from "../../s3/s3-limits.ts";
import { parseS3Url } from "../../s3/s3-url.ts";

/** A minute, if no server listens. */
const ANSWER_TRIES_MAX = 1200;
const CREDENTIALS = "credentials";

export interface S3Server {
  readonly endpoint: string;
  /** A directory that is deleted when the server stops. */
  readonly dir: string;
  /** The environment in which the SDK finds the credentials, for this process and its children. */
  readonly env: Readonly<Record<string, string>>;
  /** The URL of a store in a new bucket, optionally through another endpoint, such as a proxy, or with another profile. */
  newStoreUrl: (options?: NewStore) => Promise<string>;
  /** Adds the keys of another user to the credentials file. */
  addProfile: (name: string, keys: Keys) => Promise<void>;
  setPolicy: (url: string, statements: readonly object[]) => Promise<void>;
  /** For a bucket with object lock. */
  setDefaultRetention: (url: string, days: number) => Promise<void>;
  setVersioning: (url: string, status: "Enabled" | "Suspended") => Promise<void>;
  stop: () => Promise<void>;
}

interface NewStore {
  readonly endpoint?: string;
  /** Besides `default`, there are `wrong-key` and `wrong-secret`. */
  readonly profile?: string;
  readonly hasObjectLock?: boolean;
}

export interface Keys {
  readonly id: string;
  readonly secret: string;
}

type BucketRequest = (client: S3Client, bucket: string) => Promise<unknown>;

interface RunningServer {
  readonly endpoint: string;
  /** Gets the file with the credentials. */
  readonly dir: string;
  readonly keys: Keys;
  /** For a server that refuses requests which are signed for another region. The URLs of new stores do not name it. */
  readonly region?: string | undefined;
  readonly stop: () => Promise<void>;
}

/** Until the server stops, this process uses the server's credentials, so run only one server at a time. */
export async function attachTo(server: RunningServer): Promise<S3Server> {
  const env = await writeCredentials(server);
  const before = { ...process.env };
  // The caller's own keys would win over the file. `stop` puts them back.
  for (const name of Object.keys(before)) if (name.startsWith("AWS_")) delete process.env[name];
  Object.assign(process.env, env);
  const configure = async (url: string, change: BucketRequest): Promise<void> =>
    send(server, parseS3Url(url).bucket, change);
  let buckets = 0;
  return {
    endpoint: server.endpoint,
    dir: server.dir,
    env,
    newStoreUrl: async ({ endpoint = server.endpoint, profile = "default", hasObjectLock = false } = {}) => {
      const url = `s3://patina-${process.pid}-${buckets++}/some/prefix?endpoint=${endpoint}&profile=${profile}`;
      const lock = hasObjectLock ? { ObjectLockEnabledForBucket: true } : {};
      await configure(url, async (client, Bucket) => client.send(new CreateBucketCommand({ Bucket, ...lock })));
      return url;
    },
    addProfile: async (name, keys) => appendFile(join(server.dir, CREDENTIALS), profileOf(name, keys)),
    setPolicy: async (url, Statement) => {
      const Policy = JSON.stringify({ Version: "2012-10-17", Statement });
      await configure(url, async (client, Bucket) => client.send(new PutBucketPolicyCommand({ Bucket, Policy })));
    },
    setDefaultRetention: async (url, Days) => {
      const lock = { ObjectLockEnabled: "Enabled", Rule: { DefaultRetention: { Mode: "GOVERNANCE", Days } } } as const;
      await configure(url, async (client, Bucket) =>
        client.send(new PutObjectLockConfigurationCommand({ Bucket, ObjectLockConfiguration: lock })),
      );
    },
    setVersioning: async (url, Status) =>
      configure(url, async (client, Bucket) =>
        client.send(new PutBucketVersioningCommand({ Bucket, VersioningConfiguration: { Status } })),
      ),
    stop: async () => {
      for (const name of Object.keys(env)) delete process.env[name];
      Object.assign(process.env, before);
      await server.stop();
    },
  };
}

/** Repeats a step of a server's start, and throws its last error after a minute, or once `ended` aborts. */
export async function untilSucceeds(step: () => Promise<unknown>, ended?: AbortSignal): Promise<void> {
  for (let tries = 0; ; tries++) {
    try {
      await step();
      return;
    } catch (error) {
      if (tries > ANSWER_TRIES_MAX || ended?.aborted === true) throw error;
      await new Promise((resolve) => setTimeout(resolve, 50));
    }
  }
}

async function writeCredentials({ dir, keys }: RunningServer): Promise<Record<string, string>> {
  const profiles = {
    default: keys,
    "wrong-key": { ...keys, id: "AKNOBODY" },
    "wrong-secret": { ...keys, secret: "guessed" },
  };
  const file = join(dir, CREDENTIALS);
  const sections = Object.entries(profiles).map(([name, its]) => profileOf(name, its));
  await writeFile(file, sections.join(""));
  return {
    AWS_SHARED_CREDENTIALS_FILE: file,
    AWS_CONFIG_FILE: join(dir, "no-config"),
    AWS_EC2_METADATA_DISABLED: "true",
  };
}

function profileOf(name: string, { id, secret }: Keys): string {
  return `[${name}]\naws_access_key_id = ${id}\naws_secret_access_key = ${secret}\n`;
}

async function send({ endpoint, region }: RunningServer, bucket: string, request: BucketRequest): Promise<void> {
  const place = { ...parseS3Url(`s3://${bucket}?endpoint=${endpoint}`), region };
  const client = createS3Client(place, DEFAULT_S3_LIMITS, () => undefined);
  try {
    await new Retries(DEFAULT_S3_LIMITS).run(
      async () => request(client, bucket),
      (thrown, earlier) =>
        s3Error(thrown, { verb: "set up", key: bucket, url: endpoint, bucket, skewMs: undefined, earlier }),
    );
  } finally {
    client.destroy();
  }
}
