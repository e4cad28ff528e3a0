#!/usr/bin/env python3
"""Tests `web_layers.py` with a few files."""

import unittest

from web_layers import faults, private_imports


class WebLayers(unittest.TestCase):
    def test_each_kind_of_import_may_only_go_down(self) -> None:
        for code in ('import "%s";', 'import type {\n A } from "%s";', '() => import("%s")', 'export * from "%s";'):
            with self.subTest(code):
                self.assertEqual(list(faults({"ui/a.ts": "", "chat/b.tsx": code % "../ui/a.ts"})), [])
                (fault,) = faults({"ui/a.ts": code % "../chat/b.tsx", "chat/b.tsx": ""})
                self.assertIn("imports chat/b.tsx, which is in a higher layer", fault)

    def test_a_circle_within_a_layer_is_found(self) -> None:
        found = faults({"ui/a.ts": 'import "./b.ts";', "ui/b.ts": 'import("./a.ts");'})
        self.assertEqual(next(found), "web chat: import circle ui/a.ts -> ui/b.ts -> ui/a.ts")

    def test_a_new_folder_needs_a_layer(self) -> None:
        self.assertIn("is in no layer", next(faults({"polls/a.ts": ""})))

    def test_another_package_is_imported_only_through_its_exports(self) -> None:
        packages = {"lib/kit": ("kit", [".", "./models"]), "lib/kit-native": ("kit-native", ["."])}
        allowed = {
            **dict.fromkeys(("kit", "kit/models", "./own.ts", "../../c/calls.d.ts", "react/jsx-runtime"), True),
            **dict.fromkeys(("kit/src/a.ts", "../../kit/src/a.ts", "../node_modules/kit/dist/a.js"), False),
        }
        for path, is_allowed in allowed.items():
            for code in ('import type { A } from "%s";', 'export * from "%s";', 'import("%s")', 'require("%s")'):
                with self.subTest(code % path):
                    found = list(private_imports({"lib/kit-native/src/a.ts": code % path}, packages))
                    self.assertEqual(len(found), 0 if is_allowed else 1)


if __name__ == "__main__":
    unittest.main()
