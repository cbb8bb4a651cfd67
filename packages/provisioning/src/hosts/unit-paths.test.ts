/** The drop-in that opens the places of a configuration to the agent. */
import { expect, test } from "vitest";
import { dropInText, writtenDirs } from "./unit-paths.ts";

const api = { local: { address: "unix:/var/lib/patina/iad/api.sock" } };
const linesOf = (text: string): string[] => text.split("\n").filter((line) => line.includes("="));

test("a mounted store and a socket's directory are awaited and writable, and a bucket needs neither", () => {
  const config = {
    node_dir: "/var/lib/patina/iad/node",
    api,
    corrosion: { admin_socket: "/srv/corrosion/admin.sock" },
  };
  const written = writtenDirs({ ...config, checkpoint: { store: "file:///mnt/my%20nfs/" } });
  expect(written).toEqual(["/var/lib/patina/iad", "/srv/corrosion", "/mnt/my nfs"]);
  expect(writtenDirs({ ...config, checkpoint: { store: "file:///mnt/my%20nfs/by-cluster/iad" } })).toEqual(written);
  expect(writtenDirs({ ...config, checkpoint: { store: "s3://bucket/prefix" } })).toHaveLength(2);
  expect(linesOf(dropInText(["/mnt/100% nfs"], ["/usr/bin", "/opt/patina"]))).toEqual([
    'RequiresMountsFor="/mnt/100%% nfs"',
    'ReadWritePaths="-/mnt/100%% nfs"',
  ]);
});

test("programs and stores in a home directory are shown to the agent, and nothing else there", () => {
  expect(linesOf(dropInText(["/home/a/store"], ["/root/.nvm/bin", "/rootless/patina"]))).toEqual([
    'RequiresMountsFor="/home/a/store"',
    "ProtectHome=tmpfs",
    'BindPaths="/home/a/store"',
    'BindReadOnlyPaths="/root/.nvm/bin"',
  ]);
});
