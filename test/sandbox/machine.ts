import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { onTestFinished } from 'vitest';

/** The body of a script that prints the versions of both control plane binaries. */
export function versionScript(kubernetes: string): string {
  return `echo "etcd Version: 3.6.16, Kubernetes v${kubernetes}"`;
}

const fakeGo = `
if [ "$1" = env ]; then printf '%s\\n' "\${FAKE_GO_VERSION:-go1.26.8}" "$HOME/gocache" "$HOME/gomod"; exit 0; fi
printf . >> "$HOME/builds"
if [ -n "$FAKE_GO_FAILURE" ]; then echo "$FAKE_GO_FAILURE" >&2; exit 1; fi
while [ "$1" != -o ]; do shift; done
cp "$HOME/compiled" "$2"`;

/** A home folder for one test, with an empty cache and a fake `go` in its `PATH`. It can be passed as build options. */
export class Machine {
  readonly home = mkdtempSync(join(tmpdir(), 'lockwarden-test-'));
  readonly cache = join(this.home, 'lockwarden');
  readonly env: NodeJS.ProcessEnv = {
    PATH: `${this.home}/bin:/usr/bin:/bin`,
    HOME: this.home,
    LOCKWARDEN_CACHE: this.home,
  };
  readonly lines: string[] = [];
  readonly progress = (line: string): void => void this.lines.push(line);

  constructor() {
    onTestFinished(() => rmSync(this.home, { recursive: true, force: true }));
    this.write('builds', '');
    this.script('bin/go', fakeGo);
    this.script('compiled', versionScript('1.36.3'));
  }

  /** How often `go build` ran. */
  get builds(): number {
    return this.read('builds').length;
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
