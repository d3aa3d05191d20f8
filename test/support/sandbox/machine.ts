import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { onTestFinished } from 'vitest';

/** The body of a script that prints the versions of both control plane binaries. */
export function versionScript(kubernetes: string): string {
  return `echo "etcd Version: 3.6.16, Kubernetes v${kubernetes}"`;
}

const fakeGo = `
if [ "$1" = env ]; then printf '%s\\n' "\${FAKE_GO_VERSION:-go1.27.5}" "$HOME/gocache" "$HOME/gomod"; exit 0; fi
printf . >> "$HOME/builds"
printf %s "$GOOS" > "$HOME/built-for"
if [ -n "$FAKE_GO_FAILURE" ]; then echo "$FAKE_GO_FAILURE" >&2; exit 1; fi
while [ "$1" != -o ]; do shift; done
cp "$HOME/compiled" "$2"`;

const fakeConda = `
if [ "$1" = --version ]; then exit 0; fi
echo "\${0##*/} $*" >> "$HOME/installations"
if [ -n "$FAKE_CONDA_FAILURE" ]; then echo "$FAKE_CONDA_FAILURE" >&2; exit 1; fi
while [ "$1" != --prefix ]; do shift; done
mkdir -p "$2/bin" "$CONDA_PKGS_DIRS"
for name in etcd kube-apiserver kube-scheduler; do cp "$HOME/packaged" "$2/bin/$name"; done`;

/** A home folder for one test, with an empty cache and a fake `go` in its `PATH`. It can be passed as build options. */
export class Machine {
  readonly home = mkdtempSync(join(tmpdir(), 'lockwarden-test-'));
  readonly cache = join(this.home, 'lockwarden');
  readonly env: NodeJS.ProcessEnv = {
    PATH: `${this.home}/bin`,
    HOME: this.home,
    LOCKWARDEN_CACHE: this.home,
  };
  readonly lines: string[] = [];
  readonly progress = (line: string): void => void this.lines.push(line);

  constructor() {
    onTestFinished(() => rmSync(this.home, { recursive: true, force: true }));
    this.write('builds', '');
    // Only these, so that the Go or conda of this machine is never found.
    for (const name of ['cp', 'gzip', 'mkdir', 'sleep', 'tar'])
      this.script(`bin/${name}`, `PATH=/usr/bin:/bin exec ${name} "$@"`);
    this.script('bin/go', fakeGo);
    this.script('compiled', versionScript('1.36.3'));
  }

  /** How often `go build` ran. */
  get builds(): number {
    return this.read('builds').length;
  }

  /** Adds a fake conda client, whose packages have this version of Kubernetes. */
  installConda(name: string, kubernetes = '1.34.3'): void {
    this.write('installations', '');
    this.script(`bin/${name}`, fakeConda);
    this.script('packaged', versionScript(kubernetes));
  }

  /** The command lines with which conda clients were asked to install something. */
  get installations(): string[] {
    return this.read('installations').split('\n').slice(0, -1);
  }

  read(path: string): string {
    return readFileSync(join(this.home, path), 'utf8');
  }

  /** Returns the absolute path. */
  write(path: string, content: string): string {
    const file = join(this.home, path);
    mkdirSync(dirname(file), { recursive: true });
    writeFileSync(file, content, { mode: 0o755 });
    return file;
  }

  script(path: string, body: string): string {
    return this.write(path, `#!/bin/sh\n${body}\n`);
  }
}
