/** A versioned bucket on a real MinIO, whose users have only the policies that `patina checkpoint policy` prints. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { type ObjectStore, openObjectStore, type StoreRole } from "@patina/checkpoint";
import { type MinioServer, startMinioServer } from "@patina/checkpoint/testing";
import { manualBlocks, outputOf, runPatina } from "@patina/testkit";

export const BUCKET = "minio/backups";

export const keysOf = (user: string): { id: string; secret: string } => ({ id: user, secret: `secret-of-${user}` });

export function variablesOf(user: string): Record<string, string> {
  return { AWS_ACCESS_KEY_ID: user, AWS_SECRET_ACCESS_KEY: keysOf(user).secret };
}

export class MinioBucket {
  readonly server: MinioServer;

  private constructor(server: MinioServer) {
    this.server = server;
  }

  static async start(): Promise<MinioBucket> {
    const server = await startMinioServer();
    // Agents and commands must not be able to fall back to the administrator's profile.
    writeFileSync(server.env["AWS_SHARED_CREDENTIALS_FILE"] ?? "", "");
    try {
      await server.mc(["mb", "--with-versioning", BUCKET]);
    } catch (thrown) {
      await server.stop();
      throw thrown;
    }
    return new MinioBucket(server);
  }

  url(prefix: string): string {
    return `s3://backups/${prefix}?endpoint=${this.server.endpoint}`;
  }

  /** The user's file for `--credentials`. */
  credentials(user: string): string {
    return join(this.server.dir, `${user}.env`);
  }

  /** Opens a store without its key. */
  open(prefix: string, user: string): ObjectStore {
    return openObjectStore(`${this.url(prefix)}&profile=${user}`);
  }

  async addUser(user: string, prefix: string, role?: StoreRole): Promise<void> {
    await this.server.mc(["admin", "user", "add", "minio", user, keysOf(user).secret]);
    await this.server.addProfile(user, keysOf(user));
    const lines = Object.entries(variablesOf(user)).map((pair) => `${pair.join("=")}\n`);
    writeFileSync(this.credentials(user), lines.join(""), { mode: 0o600 });
    await this.grant(user, prefix, role);
  }

  /** Runs the manual's commands for MinIO, with these names in place of its examples. */
  async grant(user: string, prefix: string, role: StoreRole = "full"): Promise<void> {
    const name = `backups-${prefix.replaceAll("/", "-")}-${role}`;
    const file = join(this.server.dir, `${name}.json`);
    writeFileSync(file, await outputOf(runPatina(["checkpoint", "policy", this.url(prefix), "--role", role])));
    const values: Record<string, string> = { "my-bucket-patina": name, "policy.json": file, patina: user };
    for (const command of manualBlocks("operate/backups#Using S3", "sh").join("").split("\n")) {
      const [program, ...words] = command.split(" ");
      if (program === "mc") await this.server.mc(words.map((word) => values[word] ?? word));
    }
  }

  async disable(user: string): Promise<void> {
    await this.server.mc(["admin", "user", "disable", "minio", user]);
  }
}
