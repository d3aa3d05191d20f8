/** Parses a `*.locktest.yaml` file into a runnable suite, or into errors with line numbers. */
import { statSync } from 'node:fs';
import { basename, dirname, join, relative, resolve } from 'node:path';
import type { Webhook } from '../../kube-client/objects.ts';
import { requireNoPipe, whyFileIsUnreadable } from '../../text/input/files.ts';
import { filesBelow, isManifestPath } from '../../text/input/folders.ts';
import { readManifests, type Manifest, type SourceFile } from '../../text/input/manifests.ts';
import { unknownFieldErrors } from '../../text/input/unknown-fields.ts';
import { readYaml, type YamlFault, type FieldPath, type YamlDocument } from '../../text/input/yaml.ts';
import { yamlFaultsMax } from '../../text/input/yaml-limits.ts';
import { addNamespace } from '../../inspect/policy-files/lint.ts';
import { isPolicy, readPolicy } from '../../inspect/policy-files/read-policy.ts';
import { listAt, textAt, type JsonObject } from '../../general/json.ts';
import type { Policy } from '../../policy/policy.ts';
import { describePolicy, type PolicyRef } from '../../policy/policy-ref.ts';
import { namespaceNameLabel, selectorAsRequirements, type Labels } from '../../policy/selector.ts';
import { PolicyStore } from '../../policy/store.ts';
import { describeLintFinding, lintManifests } from '../cli/lint-warnings.ts';
import { plainlyHasNamespace } from '../cli/policy-files.ts';
import { inlineStep } from '../../text/print/advice.ts';
import { describeSchemaIssues, withoutTypeMessages } from './faults.ts';
import { hasSuiteFileName } from './find.ts';
import { suiteJsonSchema, suiteSchema, type SuiteFile } from './format.ts';
import { webhooksForPolicies } from '../../inspect/admission/webhooks.ts';
import { defaultTestNamespace, resolveTestDefaults, type Test } from './test-case.ts';
import { isNamespace, kustomizationNames } from './kustomization.ts';
import type { RunFiles } from './run-files.ts';
import { differencesFromRendered, isPolicyOrFence, withRenderAdvice } from './unrendered.ts';
import type { TestedFence } from './seams.ts';

export interface SuitePolicy {
  readonly ref: PolicyRef;
  readonly spec: unknown;
}

/** A valid suite, with its policies loaded and its defaults filled in. */
export interface Suite {
  readonly name: string;
  readonly path: string;
  readonly policies: readonly SuitePolicy[];
  readonly fences: readonly TestedFence[];
  readonly namespaces: ReadonlyMap<string, Labels>;
  readonly tests: readonly Test[];
  readonly store: PolicyStore;
  readonly webhooks: readonly Webhook[];
}

type FileFault = YamlFault & { readonly file: string };

interface SuiteParseResult {
  /** The suite. Null if its file or one of its policy files has errors. */
  readonly suite: Suite | null;
  readonly faults: readonly FileFault[];
  /** Signs that the suite may not test what its author means. They do not keep it from running. */
  readonly warnings?: readonly FileFault[];
  /** The suite's file and its policy files, for `--watch` to follow. */
  readonly files: readonly string[];
}

export const offlineOwnNamespace = 'lockwarden-system';
/** LIMIT: this many steps run for about half a minute, and their results take a few hundred MiB. */
export const suiteStepsMax = 100_000;
const tooManySteps = 'the suite has more than 100,000 steps; split it';
const firstLine = { line: 1, column: 1 };

/**
 * Parses a suite's text. Reads policy files relative to `path`. Never throws: any text gives either a suite or at least one error with its
 * position.
 */
export function readSuite(path: string, text: string, run: RunFiles): SuiteParseResult {
  const invalid = (faults: readonly YamlFault[]): SuiteParseResult => failure(inFile(path, faults), [path]);
  const yaml = readYaml(text);
  if ('faults' in yaml) return invalid(yaml.faults);
  const [document, second] = yaml.documents;
  if (document === undefined) return invalid([{ ...firstLine, message: 'the file is empty' }]);
  if (textAt(document.value, 'kind').endsWith('LockPolicy')) {
    const message = `this is a policy and not a LockTest; give the test that names it, or check it with ${inlineStep`lockwarden lint`}`;
    return invalid([{ ...document.placeOf(['kind']), message }]);
  }
  if (second !== undefined)
    return invalid([{ ...second.placeOf([]), message: 'a file holds one suite; move this to its own file' }]);

  const { value, placeOf } = document;
  if (stepsIn(value) > suiteStepsMax) return invalid([{ ...placeOf(['tests']), message: tooManySteps }]);
  const parsed = suiteSchema.safeParse(value, withoutTypeMessages);
  const faults = [
    ...unknownFieldErrors(value, suiteJsonSchema),
    ...describeSchemaIssues(parsed.error?.issues ?? [], value),
  ];
  // An `expect` can be invalid although each field is valid, for example with both `deny` and `warn`. Neither check above has a message for
  // that.
  if (!parsed.success && faults.length === 0)
    for (const { path } of parsed.error.issues)
      faults.push({ path, message: 'these fields cannot be used together' });
  if (parsed.success && faults.length === 0) return new SuiteReader(path, document, run).read(parsed.data);
  return invalid(faults.map((fault) => ({ ...placeOf(fault.path), message: fault.message })));
}

function stepsIn(suite: unknown): number {
  return listAt(suite, 'tests').reduce<number>((sum, test) => sum + listAt(test, 'steps').length, 0);
}

/** Builds a suite from a file that matches the schema, and collects the errors that the schema cannot detect. */
class SuiteReader {
  readonly #path: string;
  readonly #document: YamlDocument;
  readonly #run: RunFiles;
  readonly #files: string[];
  readonly #faults: FileFault[] = [];
  readonly #reported = new Set<string>();
  readonly #policies: Policy[] = [];
  readonly #fences: TestedFence[] = [];
  readonly #warnings: FileFault[] = [];
  /** The objects of each file that was read. */
  readonly #manifests = new Map<string, readonly Manifest[]>();
  /** The policies that stand in the suite's own file. */
  readonly #inline: Manifest[] = [];
  readonly #kustomizations = new Set<string>();
  /** The labels by which the policies select namespaces. */
  readonly #labelKeys = new Set<string>();

  constructor(path: string, document: YamlDocument, run: RunFiles) {
    this.#run = run;
    this.#path = path;
    this.#document = document;
    this.#files = [path];
  }

  read(file: SuiteFile): SuiteParseResult {
    file.policies?.forEach((entry, index) => this.#addEntry(entry, ['policies', index]));
    this.#checkKustomizations();
    const isEmpty = this.#policies.length === 0 && this.#fences.length === 0;
    if (this.#manifests.size > 0 && isEmpty && this.#faults.length === 0)
      this.#report(['policies'], 'there is no policy in these files');
    const tests = file.tests.map((test, index) =>
      resolveTestDefaults(file, test, {
        lineOf: (path) => this.#document.placeOf(['tests', index, ...path]).line,
        report: (path, message) => this.#report(['tests', index, ...path], message),
        warn: (path, message) => this.#warn(['tests', index, ...path], message),
      }),
    );
    this.#checkUniqueNames(file);
    if (this.#faults.length === 0) this.#lint();
    if (this.#faults.length > 0) return { ...failure(this.#faults, this.#files), warnings: this.#warnings };

    const namespaces = this.#namespacesOf(file);
    const store = storeOf(this.#policies, namespaces, tests);
    const suite = {
      name: file.metadata?.name ?? defaultName(this.#path),
      path: this.#path,
      policies: this.#policies.map(({ ref, spec }) => ({ ref, spec })),
      fences: this.#fences,
      namespaces,
      tests,
      store,
      webhooks: webhooksForPolicies(store, offlineOwnNamespace),
    };
    return { suite, faults: [], warnings: this.#warnings, files: this.#files };
  }

  /**
   * Collects the labels of the suite's namespaces. From policy files, it takes only the labels that policies select by: in a cluster,
   * others could inject sidecars or forbid the actors' pods.
   */
  #namespacesOf(file: SuiteFile): ReadonlyMap<string, Labels> {
    const namespaces = new Map<string, Labels>();
    for (const each of [...this.#manifests.values()].flat().filter(isNamespace))
      addNamespace({ namespaces }, each);
    for (const [name, labels] of namespaces)
      namespaces.set(
        name,
        Object.fromEntries(Object.entries(labels).filter(([key]) => this.#labelKeys.has(key))),
      );
    file.namespaces?.forEach(({ name, labels = {} }, index) => {
      for (const [key, value] of Object.entries(namespaces.get(name) ?? {}))
        if ((labels[key] ?? value) !== value)
          this.#warn(
            ['namespaces', index],
            `this overrides the label \`${key}: ${value}\` of the Namespace in the policies' files`,
          );
      namespaces.set(name, { ...namespaces.get(name), ...labels });
    });
    return namespaces;
  }

  /** Adds what `lint` finds as warnings. Only a name that is given twice is an error, because a cluster would lose one of the two. */
  #lint(): void {
    const manifests = [...[...this.#manifests.values()].flat(), ...this.#inline];
    for (const finding of this.#run.once(lintInSuite, { manifests, run: this.#run }, this.#sourcesKey())) {
      const { file, line, column, rule } = finding;
      // Inline policies are never applied as they are, and to test a floor they must go below it.
      if (file === this.#path && ['MissingScope', 'BelowFloor'].includes(rule)) continue;
      const list = rule === 'DuplicatePolicy' ? this.#faults : this.#warnings;
      list.push({ file, line, column, message: describeLintFinding(finding) });
    }
  }

  /** A cache key made of the files from which the suite has its policies. Suites with the same files share the checks of those. */
  #sourcesKey(): string {
    const own = this.#inline.length > 0 ? [this.#path] : [];
    return JSON.stringify([[...this.#manifests.keys()], [...this.#kustomizations], own]);
  }

  #checkKustomizations(): void {
    const sources = {
      run: this.#run,
      manifests: [...this.#manifests.values()].flat(),
      named: this.#kustomizations,
      labelKeys: [...this.#labelKeys],
    };
    const { errors, warnings, files } = this.#run.once(differencesFromRendered, sources, this.#sourcesKey());
    this.#files.push(...files);
    for (const message of errors) this.#report(['policies'], message);
    for (const message of warnings) this.#warn(['policies'], message);
  }

  #checkUniqueNames({ namespaces = [], tests }: SuiteFile): void {
    for (const [name] of duplicates(this.#policies.map(({ ref }) => describePolicy(ref))))
      this.#report(['policies'], `the policy \`${name}\` appears twice`);
    for (const [name, index] of duplicates(namespaces.map((each) => each.name)))
      this.#report(['namespaces', index], `the namespace \`${name}\` appears twice`);
    for (const [name, index] of duplicates(tests.map((each) => each.name)))
      this.#report(['tests', index, 'name'], `the name \`${name}\` appears twice`);
  }

  #addEntry(entry: JsonObject | string, path: FieldPath): void {
    if (typeof entry !== 'string') {
      const placeOf: Manifest['placeOf'] = (inner) => this.#document.placeOf([...path, ...inner]);
      const manifest = { file: this.#path, value: entry, placeOf };
      this.#inline.push(manifest);
      this.#addPolicy(manifest);
      return;
    }
    const name = resolve(dirname(this.#path), entry);
    this.#tryReading(name, path, () => {
      if (statSync(name).isDirectory()) this.#addFolder(name, path);
      else if (isKustomization(name)) this.#report(path, withRenderAdvice(name, 'is not rendered'));
      else this.#addFile(this.#run.file(name));
    });
  }

  #addFolder(folder: string, path: FieldPath): void {
    // `--watch` watches the folder of each listed file. A made-up name makes it watch this one even if it is empty.
    this.#files.push(join(folder, '*'));
    const names = this.#run.once(namesBelow, folder);
    const faultsBefore = this.#faults.length;
    for (const name of names.filter(isKustomization)) this.#kustomizations.add(name);
    for (const name of names.filter((each) => isManifestPath(each) && !hasSuiteFileName(each)))
      this.#tryReading(name, path, () => {
        this.#run.once(requireNoPipe, name);
        const file = this.#run.file(name);
        if (isOfInterest(file)) this.#addFile(file);
      });
    if (this.#faults.length === faultsBefore && !names.some((name) => this.#manifests.has(name)))
      this.#report(path, `there is no policy in the folder \`${this.#relative(folder)}\``);
  }

  /** Calls `read`, and reports its error at the entry of `policies` that names the file or folder. */
  #tryReading(name: string, path: FieldPath, read: () => void): void {
    this.#files.push(name);
    try {
      read();
    } catch (error) {
      this.#report(path, `\`${this.#relative(name)}\` cannot be read: ${whyFileIsUnreadable(error)}`);
    }
  }

  #relative(name: string): string {
    return relative(dirname(this.#path), name) || '.';
  }

  #addFile(file: SourceFile): void {
    if (this.#manifests.has(file.name)) return;
    const read = readManifests(file);
    if ('faults' in read) {
      this.#faults.push(...inFile(file.name, read.faults));
      return;
    }
    this.#manifests.set(file.name, read.manifests);
    const policies = read.manifests.filter(isPolicy);
    const fences = this.#run.fenceReaders.flatMap((each) =>
      this.#run.once(each.readTestedFences, read.manifests, file),
    );
    if (policies.length + fences.length === 0 && !read.manifests.some(isNamespace))
      this.#faults.push({ ...firstLine, file: file.name, message: 'there is no policy in it' });
    for (const { manifest, parsed } of fences) {
      if ('fence' in parsed) this.#fences.push(parsed.fence);
      else for (const { path, message } of parsed.faults) this.#faults.push(faultIn(manifest, path, message));
    }
    for (const manifest of policies) this.#addPolicy(manifest);
  }

  #addPolicy(manifest: Manifest): void {
    const { policy, remarks } = this.#run.once(readPolicyInSuite, manifest);
    for (const { path, message, suggestion } of remarks)
      this.#faults.push(faultIn(manifest, path, `${message}; ${suggestion}`));
    if (policy === null) return;
    this.#policies.push(policy);
    for (const { key } of selectorAsRequirements(policy.spec.match?.namespaceSelector ?? {}))
      if (key !== namespaceNameLabel) this.#labelKeys.add(key);
  }

  #warn(path: FieldPath, message: string): void {
    this.#warnings.push({ ...this.#document.placeOf(path), file: this.#path, message });
  }

  /** Records an error in the suite's file, unless its line already has the same one. */
  #report(path: FieldPath, message: string): void {
    const place = this.#document.placeOf(path);
    const key = `${place.line} ${message}`;
    if (!this.#reported.has(key)) this.#faults.push({ ...place, file: this.#path, message });
    this.#reported.add(key);
  }
}

/**
 * Whether a file has, or seems to have, a policy, fence or Namespace. A policy folder may also hold unrelated files, whose syntax errors
 * must not fail the suite.
 */
function isOfInterest(file: SourceFile): boolean {
  const read = readManifests(file);
  if ('faults' in read)
    return /lockwarden\.dev\/v|Lock(?:Policy|Fence)\b/.test(file.text) || plainlyHasNamespace(file);
  return read.manifests.some((manifest) => isPolicyOrFence(manifest) || isNamespace(manifest));
}

/** Stores the policies that cover the namespace of a test's lock. A suite may name a folder with those of hundreds of other teams. */
function storeOf(
  policies: readonly Policy[],
  namespaces: Suite['namespaces'],
  tests: readonly Test[],
): PolicyStore {
  const store = new PolicyStore(offlineOwnNamespace);
  const tested = [...new Set(tests.map(({ lock }) => lock.namespace))];
  for (const name of [...namespaces.keys(), ...tested])
    store.putNamespace(name, { ...namespaces.get(name), [namespaceNameLabel]: name });
  for (const { ref, spec, scope } of policies)
    if (tested.some((name) => scope.namespaceRank(name, store.labelsOf(name)) !== null))
      store.put({ ref, generation: 1, spec });
  return store;
}

function namesBelow(folder: string): readonly string[] {
  return [...filesBelow(folder)];
}

function readPolicyInSuite(manifest: Manifest): ReturnType<typeof readPolicy> {
  const { policy, remarks } = readPolicy(manifest, defaultTestNamespace);
  return { policy, remarks: [...remarks] };
}

function lintInSuite({
  manifests,
  run,
}: {
  readonly manifests: readonly Manifest[];
  readonly run: RunFiles;
}): ReturnType<typeof lintManifests> {
  const namespaces = { ownNamespace: offlineOwnNamespace, defaultNamespace: defaultTestNamespace };
  return lintManifests(manifests, namespaces, run.fenceReaders);
}

function isKustomization(path: string): boolean {
  return kustomizationNames.includes(basename(path));
}

/** Names a suite after its file or folder. `x/orders.locktest.yaml` and `orders/suite.locktest.yaml` are both called `orders`. */
function defaultName(path: string): string {
  const name = basename(path).replace(/\.locktest\.ya?ml$/, '');
  return name === 'suite' ? basename(dirname(resolve(path))) : name;
}

function* duplicates(names: readonly string[]): Generator<[name: string, index: number]> {
  const seen = new Set<string>();
  for (const [index, name] of names.entries()) {
    if (seen.has(name)) yield [name, index];
    seen.add(name);
  }
}

function faultIn({ file, placeOf }: Manifest, path: FieldPath, message: string): FileFault {
  return { ...placeOf(path), file, message };
}

function inFile(file: string, faults: readonly YamlFault[]): readonly FileFault[] {
  return faults.map((fault) => ({ ...fault, file }));
}

function failure(faults: readonly FileFault[], files: readonly string[]): SuiteParseResult {
  const sorted = faults.toSorted((a, b) => a.line - b.line || a.column - b.column);
  return { suite: null, faults: sorted.slice(0, yamlFaultsMax), files };
}
