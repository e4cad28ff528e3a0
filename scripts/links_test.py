#!/usr/bin/env python3
"""Tests `links.py` with small repositories."""

import os
import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

GUIDE = """# The guide
## Log in with `rove login`, again?
## Limits
## Limits
<a id="old-name"></a>
```sh
# No heading
```
"""
FILES = {
    ".gitignore": "/ignored.md\n",
    "ignored.md": "",
    "docs/guide.md": GUIDE,
    "docs/a picture.png": "\0",
    "docs/sdk/README.md": "# Libraries\n",
    "server/main.rs": "fn main() {\n}\n",
}


def check(name, text):
    """Runs the script in a repository with one more file, and returns the printed problems."""
    # In a hook of git, these variables point to the real repository.
    environment = {key: value for key, value in os.environ.items() if not key.startswith("GIT_")}
    with tempfile.TemporaryDirectory() as folder:
        for path, content in {**FILES, "scripts/links.py": "", name: text}.items():
            Path(folder, path).parent.mkdir(parents=True, exist_ok=True)
            Path(folder, path).write_text(content, encoding="utf-8")
        script = shutil.copy(Path(__file__).with_name("links.py"), Path(folder, "scripts"))
        subprocess.run(["git", "init", "--quiet", folder], check=True, env=environment)
        ran = subprocess.run([sys.executable, script], capture_output=True, text=True, env=environment, check=False)
    assert ran.returncode == (1 if ran.stderr else 0), ran
    return ran.stderr.splitlines()


class Links(unittest.TestCase):
    maxDiff = None

    def assert_broken(self, name, cases):
        """Checks a file with one case in each line."""
        expected = [f"{name}:{line}: {problem}" for line, problem in enumerate(cases.values(), 1)]
        self.assertEqual(check(name, "\n".join(cases)), expected)

    def test_valid_links_pass(self):
        page = """# Here
[a](guide.md) [b](./guide.md#limits-1 "title") [c](#here) [d](../server/) [e](/server/main.rs#L2)
[f](guide.md#log-in-with-rove-login-again) [g](guide.md#old-name) [h](sdk#libraries) [root](..)
![i](a%20picture.png) ![j](<a picture.png>) <img src="a%20picture.png"> [k][Label] `docs/guide.md`
[l](https://example.org/docs/none.md#none) [m](mailto:a@example.org) `[n](none)` <!-- [o](none) -->

[label]: guide.md#limits
```python
calls[0](none)
```
"""
        self.assertEqual(check("docs/page.md", page), [])

    def test_broken_links_fail(self):
        cases = {
            "[a](none.md)": "docs/none.md does not exist",
            "[a](Guide.md)": "docs/Guide.md does not exist",
            "[a](docs/guide.md)": "docs/docs/guide.md does not exist",
            "[a](../ignored.md)": "ignored.md does not exist",
            "[a](../../docs/guide.md)": "../../docs/guide.md is outside of the repository",
            "[![a](none.png)](guide.md)": "docs/none.png does not exist",
            '<img alt="a" src="none.svg">': "docs/none.svg does not exist",
            "[`a`](#none)": "docs/page.md has no anchor #none",
            "[a](guide.md#limits-2)": "docs/guide.md has no anchor #limits-2",
            "[a](guide.md#no-heading)": "docs/guide.md has no anchor #no-heading",
            "[a](../server/main.rs#L3)": "server/main.rs has no anchor #L3",
            "[a][none]": "the label [none] is not defined",
            "[label]: gone.md": "docs/gone.md does not exist",
            "See `spec/none.md`.": "spec/none.md does not exist",
        }
        self.assert_broken("docs/page.md", cases)

    def test_valid_paths_in_code_pass(self):
        code = '// docs/guide.md#limits.\nread("../../docs/guide.md"); write("table.md"); copy("$here/NONE.md");'
        self.assertEqual(check("server/lib.rs", code), [])

    def test_broken_paths_in_code_fail(self):
        cases = {
            "// See docs/none.md.": "docs/none.md does not exist",
            'fail("see docs/guide.md#none");': "docs/guide.md has no anchor #none",
            'read("../spec/none.md");': "spec/none.md does not exist",
            "// server/RESULTS.md": "server/RESULTS.md does not exist",
            "// See CONTRIBUTING.md": "CONTRIBUTING.md does not exist",
        }
        self.assert_broken("server/lib.rs", cases)

    def test_alerts_name_the_documents_beside_them(self):
        self.assertEqual(check("docs/alerts.yml", "# guide.md, none.md"), ["docs/alerts.yml:1: none.md does not exist"])


if __name__ == "__main__":
    unittest.main()
