version: 2

# The image and the executables must have the same Node, so one pull request raises both.
multi-ecosystem-groups:
  dependencies:
    schedule: { interval: weekly }

# Each waits a week, in which a malicious version is usually withdrawn. Security updates do not wait.
updates:
  - package-ecosystem: npm
    directories: [/, /tools/release/node]
    multi-ecosystem-group: dependencies
    patterns: ['*']
    cooldown: { default-days: 7 }
    # A new major version would hold up the rest of the group. Security updates are not affected.
    ignore:
      - { dependency-name: '*', update-types: ['version-update:semver-major'] }

  - package-ecosystem: docker
    directory: /tools/image/base
    multi-ecosystem-group: dependencies
    patterns: ['*']
    cooldown: { default-days: 7 }
    ignore:
      - { dependency-name: node, update-types: ['version-update:semver-major'] }

  - package-ecosystem: github-actions
    directories: [/, /.github/actions/setup]
    schedule: { interval: weekly }
    cooldown: { default-days: 7 }
    groups:
      actions: { patterns: ['*'] }
