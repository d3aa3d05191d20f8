import regexp from 'eslint-plugin-regexp';
import tseslint from 'typescript-eslint';

const impure = 'the core is pure: time, randomness and I/O come in as data or through a port';

const simulated = 'use the injected sleep, so that the simulation controls the time';

export default tseslint.config(
  {
    ignores: [
      'build',
      '.bundle-*',
      '**/dist',
      'coverage',
      'reports',
      '.stryker-tmp',
      'node_modules',
      'test/fixtures',
      'test/programs/client-go',
    ],
  },
  {
    files: ['**/*.ts'],
    extends: [...tseslint.configs.strictTypeChecked, ...tseslint.configs.stylisticTypeChecked],
    languageOptions: { parserOptions: { project: 'tsconfig.json' } },
    linterOptions: { reportUnusedDisableDirectives: 'error' },
    rules: {
      '@typescript-eslint/consistent-type-imports': 'error',
      '@typescript-eslint/explicit-module-boundary-types': 'error',
      '@typescript-eslint/no-floating-promises': 'error',
      // This rule takes a tenth of the time, and `erasableSyntaxOnly` forbids enums anyway.
      '@typescript-eslint/no-unsafe-enum-assignment': 'off',
      '@typescript-eslint/only-throw-error': 'error',
      // `() => this.#wake()` is how a callback is usually written.
      '@typescript-eslint/no-confusing-void-expression': ['error', { ignoreArrowShorthand: true }],
      '@typescript-eslint/switch-exhaustiveness-check': [
        'error',
        { considerDefaultExhaustiveForUnions: true },
      ],
      '@typescript-eslint/restrict-template-expressions': [
        'error',
        { allowNumber: true, allowBoolean: true },
      ],
      '@typescript-eslint/consistent-type-definitions': ['error', 'interface'],
      'max-lines-per-function': ['error', { max: 70, skipBlankLines: true, skipComments: true }],
      'max-lines': ['error', { max: 500, skipBlankLines: true, skipComments: true }],
      eqeqeq: ['error', 'always', { null: 'ignore' }],
    },
  },
  {
    // Tenants write much of the text that lockwarden reads, and a replica judges nothing while a pattern runs.
    files: ['src/**/*.ts'],
    plugins: { regexp },
    rules: {
      'regexp/no-super-linear-backtracking': ['error', { report: 'potential' }],
      'regexp/no-super-linear-move': ['error', { report: 'potential' }],
    },
  },
  {
    files: ['src/core/**/*.ts'],
    rules: {
      'max-lines': ['error', { max: 400, skipBlankLines: true, skipComments: true }],
      'no-restricted-globals': [
        'error',
        ...['setTimeout', 'setInterval', 'setImmediate', 'process', 'console', 'fetch', 'performance'].map(
          (name) => ({
            name,
            message: impure,
          }),
        ),
      ],
      'no-restricted-properties': [
        'error',
        { object: 'Date', property: 'now', message: impure },
        { object: 'Math', property: 'random', message: impure },
      ],
      'no-restricted-syntax': [
        'error',
        { selector: "NewExpression[callee.name='Date'][arguments.length=0]", message: impure },
        { selector: "MemberExpression[object.type='MetaProperty']", message: impure },
      ],
      'no-restricted-imports': ['error', { patterns: ['node:*'] }],
    },
  },
  {
    // The code of a replica. The exceptions handle sockets and files, or make the real `sleep`.
    files: ['src/{api-server,certificates,enforcement,policy,reports,replica/metrics,replica/serve}/**/*.ts'],
    ignores: [
      'src/api-server/{client,deadline,exec-plugin,oidc,ports,stored-login,until}.ts',
      'src/reports/records/sink.ts',
    ],
    rules: {
      'no-restricted-globals': [
        'error',
        ...['setTimeout', 'setInterval', 'setImmediate'].map((name) => ({ name, message: simulated })),
      ],
      'no-restricted-properties': [
        'error',
        { object: 'AbortSignal', property: 'timeout', message: simulated },
      ],
      'no-restricted-imports': [
        'error',
        { patterns: [{ group: ['node:timers', 'node:timers/*'], message: simulated }] },
      ],
    },
  },
  {
    files: ['test/**/*.ts'],
    rules: {
      'max-lines-per-function': 'off',
      'max-lines': 'off',
      '@typescript-eslint/no-non-null-assertion': 'off',
    },
  },
);
