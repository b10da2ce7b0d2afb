const { join } = require("node:path");

exports.path = join(__dirname, process.arch === "arm64" ? "aarch64" : "x86_64", "quorate");
