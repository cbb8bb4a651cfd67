/** The remedies for sources that cannot be read. */
import { AppError } from "@patina/base";
import { expect, test } from "vitest";
import { DockerApi } from "./containers/docker-api.ts";
import { readSource, unreadableText } from "./unreadable-source.ts";

test.each([
  ["/nonexistent/podman.sock", "`systemctl enable --now podman.socket`"],
  ["/run/user/nonexistent/podman/podman.sock", "`systemctl --user enable --now podman.socket`"],
  ["/nonexistent/docker.sock", "Start Docker"],
])("the missing socket %s is named with its remedy", async (socket, remedy) => {
  const text = unreadableText("docker", await new DockerApi(socket).read("/").catch((thrown: unknown) => thrown));
  expect(text).toContain(`cannot read its containers: connect ENOENT ${socket}. `);
  expect(text).toContain(remedy);
});

test.each(["docker", "file"] as const)("a forbidden %s source points to the permissions", (name) => {
  expect(unreadableText(name, Object.assign(new Error("denied"), { code: "EACCES" }))).toContain("permissions");
});

test("an error that has its own subject and hint stays as it is", () => {
  const text = "cannot read Consul at 127.0.0.1:8500: refused. Start it";
  expect(unreadableText("consul", new Error(`${text}.`))).toBe(text);
});

test("an error of the agent is not blamed on the source", async () => {
  const error = new AppError("not-ready", "the agent is starting");
  await expect(readSource("consul", { list: async () => Promise.reject(error) })).rejects.toBe(error);
});
