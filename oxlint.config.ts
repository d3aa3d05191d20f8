import { defineConfig } from 'oxlint';

/** `npm test` reads the types only of `src`, because those of the tests would double its time. */
const isTyped = process.env['LINT_WITHOUT_TYPES'] !== '1';

const impure = 'the core is pure: time, randomness and I/O come in as data or through a port';
const simulated = 'use the injected sleep, so that the simulation controls the time';
const timers = ['setTimeout', 'setInterval', 'setImmediate'];
const timerModules = { group: ['node:timers', 'node:timers/*'], message: simulated };
/** All of `kube-client`, apart from its types, and the files with which objects and errors are taken apart. */
const clientModules = {
  group: [
    '**/kube-client/**',
    ...['errors', 'event', 'objects', 'owner', 'pod-reports', 'pod-workloads', 'resource', 'unix-ms'].map(
      (name) => `!**/kube-client/${name}.ts`,
    ),
  ],
  allowTypeImports: true,
  message: 'this folder is pure: read the cluster elsewhere, and pass in the result',
};

const general = `
  no-array-constructor no-empty-function no-useless-constructor no-var prefer-const prefer-rest-params prefer-spread
`;

/** The strict and the stylistic rules of typescript-eslint, which oxlint has no preset for. */
const typed = `
  adjacent-overload-signatures array-type await-thenable ban-tslint-comment class-literal-property-style
  consistent-generic-constructors consistent-indexed-object-style consistent-type-assertions
  consistent-type-imports dot-notation explicit-module-boundary-types no-array-delete no-base-to-string
  no-confusing-non-null-assertion no-deprecated no-duplicate-enum-values no-duplicate-type-constituents
  no-dynamic-delete no-empty-object-type no-explicit-any no-extra-non-null-assertion no-extraneous-class
  no-floating-promises no-for-in-array no-generated-empty-object-type no-implied-eval no-inferrable-types
  no-invalid-void-type no-meaningless-void-operator no-misused-new no-misused-promises no-misused-spread
  no-mixed-enums no-namespace no-non-null-asserted-nullish-coalescing no-non-null-asserted-optional-chain
  no-non-null-assertion no-redundant-type-constituents no-require-imports no-this-alias
  no-unnecessary-boolean-literal-compare no-unnecessary-condition no-unnecessary-template-expression
  no-unnecessary-type-arguments no-unnecessary-type-assertion no-unnecessary-type-constraint
  no-unnecessary-type-conversion no-unnecessary-type-parameters no-unsafe-argument no-unsafe-assignment
  no-unsafe-call no-unsafe-declaration-merging no-unsafe-enum-comparison no-unsafe-function-type
  no-unsafe-member-access no-unsafe-return no-unsafe-unary-minus no-useless-default-assignment
  no-wrapper-object-types non-nullable-type-assertion-style only-throw-error prefer-as-const prefer-find
  prefer-for-of prefer-function-type prefer-includes prefer-literal-enum-member prefer-namespace-keyword
  prefer-nullish-coalescing prefer-promise-reject-errors prefer-reduce-type-parameter
  prefer-regexp-exec prefer-return-this-type prefer-string-starts-ends-with related-getter-setter-pairs
  require-await triple-slash-reference unbound-method unified-signatures
  use-unknown-in-catch-callback-variable
`;

function asErrors(prefix: string, names: string): Record<string, 'error'> {
  return Object.fromEntries(
    names
      .trim()
      .split(/\s+/)
      .map((name) => [prefix + name, 'error']),
  );
}

export default defineConfig({
  plugins: ['typescript'],
  categories: { correctness: 'error' },
  options: isTyped ? { typeAware: true, typeCheck: true, reportUnusedDisableDirectives: 'error' } : {},
  rules: {
    ...asErrors('', general),
    ...asErrors('typescript/', typed),
    'typescript/ban-ts-comment': ['error', { minimumDescriptionLength: 10 }],
    // `() => this.#wake()` is how a callback is usually written.
    'typescript/no-confusing-void-expression': ['error', { ignoreArrowShorthand: true }],
    'typescript/restrict-plus-operands': [
      'error',
      {
        allowAny: false,
        allowBoolean: false,
        allowNullish: false,
        allowNumberAndString: false,
        allowRegExp: false,
      },
    ],
    'typescript/restrict-template-expressions': ['error', { allowNumber: true, allowBoolean: true }],
    'typescript/return-await': ['error', 'error-handling-correctness-only'],
    'typescript/consistent-type-definitions': ['error', 'interface'],
    'max-lines-per-function': ['error', { max: 70, skipBlankLines: true, skipComments: true }],
    'max-lines': ['error', { max: 500, skipBlankLines: true, skipComments: true }],
    eqeqeq: ['error', 'always', { null: 'ignore' }],
    'typescript/switch-exhaustiveness-check': ['error', { considerDefaultExhaustiveForUnions: true }],
  },
  overrides: [
    {
      // The rule cannot read types in comments.
      files: ['**/*.{js,mjs}'],
      rules: { 'typescript/explicit-module-boundary-types': 'off' },
    },
    {
      // Tenants write much of the text that lockwarden reads, and a replica checks nothing while a pattern runs.
      files: ['src/**/*.{js,ts}'],
      jsPlugins: ['eslint-plugin-regexp'],
      rules: {
        'regexp/no-super-linear-backtracking': ['error', { report: 'potential' }],
        'regexp/no-super-linear-move': ['error', { report: 'potential' }],
      },
    },
    { files: ['src/**/*.ts'], jsPlugins: ['./tools/lint-extras.ts'], rules: { 'extras/apart': 'error' } },
    {
      // test/project/style/structure.test.ts also rejects `new Date()` and `import.meta` there.
      files: ['src/{core,general}/**/*.ts'],
      rules: {
        'max-lines': ['error', { max: 400, skipBlankLines: true, skipComments: true }],
        'no-restricted-globals': [
          'error',
          ...[...timers, 'process', 'console', 'fetch', 'performance'].map((name) => ({
            name,
            message: impure,
          })),
        ],
        'no-restricted-properties': [
          'error',
          { object: 'Date', property: 'now', message: impure },
          { object: 'Math', property: 'random', message: impure },
        ],
        'no-restricted-imports': ['error', { patterns: ['node:*'] }],
      },
    },
    {
      // The code of a replica. The exceptions handle sockets and files, or make the real `sleep`.
      files: [
        'src/{certificates,enforcing,features,history,kube-client,policy,runtime,symptoms,webhook}/**/*.ts',
        'src/extras/*/replica/**/*.ts',
        'src/extras/{failover,fences}/*.ts',
      ],
      excludeFiles: [
        'src/extras/read-api/replica/{handler,rejection-stream}.ts',
        'src/kube-client/{agent,client,deadline,local-address,tcp,login/exec-plugin,login/oidc,login/stored-login}.ts',
        'src/runtime/{ports,until}.ts',
        'src/webhook/https/{app,body,delivery,health,https}.ts',
        'src/webhook/log/sink.ts',
      ],
      rules: {
        'no-restricted-globals': ['error', ...timers.map((name) => ({ name, message: simulated }))],
        'no-restricted-properties': [
          'error',
          { object: 'AbortSignal', property: 'timeout', message: simulated },
        ],
        'no-restricted-imports': ['error', { patterns: [timerModules] }],
      },
    },
    {
      files: [
        'src/{enforcing,history,symptoms}/**/*.ts',
        'src/extras/diagnosis/{candidates,causes,evidence,incidents,lockouts,logs,remedies}/*.ts',
        'src/inspect/cluster/{checks,rows,snapshot}/**/*.ts',
      ],
      rules: { 'no-restricted-imports': ['error', { patterns: [timerModules, clientModules] }] },
    },
    {
      files: ['test/**/*.ts'],
      rules: {
        'max-lines-per-function': 'off',
        'max-lines': 'off',
        // Tests look for control characters in what is printed.
        'no-control-regex': 'off',
        'typescript/no-non-null-assertion': 'off',
      },
    },
    {
      // In a shared process, an earlier file may have loaded the real module already.
      files: ['test/{unit,project,search,compatibility}/**/*.ts'],
      excludeFiles: ['**/*.slow.test.ts'],
      rules: {
        'no-restricted-properties': [
          'error',
          { object: 'vi', property: 'mock', message: 'name the file *.slow.test.ts' },
        ],
      },
    },
  ],
});
