/** Preloaded into every Node process, this hides Linux from Patina's own code. Libraries still see it, since they load native modules. */
const fs = require("node:fs");
const { syncBuiltinESMExports } = require("node:module");

const ONLY_ON_LINUX = /^\/(proc|sys|usr\/lib\/postgresql|dev\/(shm|full))(\/|$)/;
const READERS = [
  "access",
  "exists",
  "lstat",
  "mkdtemp",
  "open",
  "readdir",
  "readFile",
  "readlink",
  "stat",
  "writeFile",
];
const SEES_LINUX = /node_modules|node:/;

function hideLinuxFrom(module, name) {
  const real = module[name];
  if (real !== undefined)
    module[name] = (path, ...rest) => real(ONLY_ON_LINUX.test(path) ? `/missing${path}` : path, ...rest);
}
for (const name of READERS) {
  hideLinuxFrom(fs, `${name}Sync`);
  hideLinuxFrom(fs.promises, name);
}
syncBuiltinESMExports();

Object.defineProperty(process, "platform", {
  get() {
    const caller = String(new Error("who asks").stack).split("\n")[2] ?? "";
    return SEES_LINUX.test(caller) ? "linux" : "darwin";
  },
});
