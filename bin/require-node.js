// Ends the process if Node is too old. npm only warns of that, and the program would fail later with a syntax error.
const oldest = 26;

if (parseInt(process.versions.node) < oldest) {
  console.error(`lockwarden: Node ${process.versions.node} is too old; install Node ${oldest} or later`);
  process.exit(2);
}
