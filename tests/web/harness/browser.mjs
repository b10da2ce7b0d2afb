// A real browser, and a web server for test pages, which have another origin than Quorate's APIs.

import { accessSync, constants } from "node:fs";
import { createServer } from "node:http";
import { delimiter, join } from "node:path";

import { chromium } from "playwright-core";

/** Returns the path of the system's Chromium. Its variant without windows takes half the processor time. */
function findChromium() {
  const places = (name) => process.env.PATH.split(delimiter).map((directory) => join(directory, name));
  for (const path of ["chromium-headless-shell", "chromium"].flatMap(places)) {
    try {
      accessSync(path, constants.X_OK);
      return path;
    } catch {
      // Another directory may contain the program.
    }
  }
  throw new Error("these tests need the program `chromium-headless-shell` or `chromium`");
}

/** Serves empty pages that run `script`. Returns their origin. */
export async function serveEmptyPages(t, script = "") {
  const pages = createServer((request, response) => {
    if (request.url === "/script.js") {
      response.setHeader("content-type", "text/javascript").end(script);
    } else {
      response.setHeader("content-type", "text/html").end("<!doctype html><script src=/script.js></script>");
    }
  });
  await new Promise((resolve) => pages.listen(0, "127.0.0.1", resolve));
  t.after(() => {
    pages.closeAllConnections();
    pages.close();
  });
  return `http://127.0.0.1:${pages.address().port}`;
}

/** Starts a browser, which is closed at the end of the test `t`. `options` are those of Playwright. */
export async function launch(t, options = {}) {
  // Chromium's sandbox does not work for root, the usual user of a container. The tests load only their own pages.
  const browser = await chromium.launch({ executablePath: findChromium(), args: ["--no-sandbox"], ...options });
  t.after(() => browser.close());
  return browser;
}
