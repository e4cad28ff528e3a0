package org.example.chat

import android.app.AlertDialog
import android.content.Context
import android.graphics.Color
import android.text.Editable
import android.text.InputType
import android.text.TextWatcher
import android.view.View
import android.view.ViewGroup.LayoutParams.MATCH_PARENT
import android.view.ViewGroup.LayoutParams.WRAP_CONTENT
import android.view.ViewTreeObserver.OnWindowFocusChangeListener
import android.widget.AbsListView
import android.widget.ArrayAdapter
import android.widget.Button
import android.widget.EditText
import android.widget.LinearLayout
import android.widget.ListView
import android.widget.TextView
import chat.rove.RoveException
import chat.rove.ScreenModel
import chat.rove.reason
import kotlinx.coroutines.CoroutineScope
import kotlinx.coroutines.flow.Flow
import kotlinx.coroutines.flow.StateFlow
import kotlinx.coroutines.flow.filterIsInstance
import kotlinx.coroutines.launch

/** Makes the plain views of one screen. They follow their models until `scope` ends. */
class Views(val context: Context, val scope: CoroutineScope) {
    fun <T> on(state: Flow<T>, show: (T) -> Unit) {
        scope.launch { state.collect { show(it) } }
    }

    fun label(text: String) = TextView(context).also { it.text = text }

    fun field(hint: String, type: Int, onChange: (String) -> Unit = {}) = EditText(context).also {
        it.hint = hint
        it.inputType = InputType.TYPE_CLASS_TEXT or type
        it.addTextChangedListener(
            object : TextWatcher {
                override fun beforeTextChanged(text: CharSequence?, start: Int, count: Int, after: Int) = Unit

                override fun onTextChanged(text: CharSequence?, start: Int, before: Int, count: Int) = Unit

                override fun afterTextChanged(text: Editable?) = onChange("$text")
            },
        )
    }

    fun button(text: String, onClick: () -> Unit) = Button(context).also {
        it.text = text
        it.setOnClickListener { onClick() }
    }

    /** Returns a button that is shown only while `isShown` is true. */
    fun offer(isShown: Flow<Boolean>, text: String, onClick: () -> Unit) = button(text, onClick).apply {
        on(isShown) { visibility = if (it) View.VISIBLE else View.GONE }
    }

    /** Shows a menu with the name of each action. */
    fun choose(title: String?, actions: List<Pair<String, () -> Unit>>) {
        val names = actions.map { it.first }.toTypedArray()
        AlertDialog.Builder(context).setTitle(title).setItems(names) { _, index -> actions[index].second() }.show()
    }

    fun errors(model: ScreenModel) = label("").apply {
        setTextColor(Color.RED)
        setOnClickListener { model.clearError() }
        on(model.error.filterIsInstance<RoveException.NeedsConsent>()) { error ->
            AlertDialog.Builder(context)
                .setMessage(error.reason)
                .setPositiveButton("Continue") { _, _ -> model.acceptRisk() }
                .setNegativeButton("Cancel") { _, _ -> model.clearError() }
                .show()
        }
        on(model.error) {
            text = it?.reason
            visibility = if (it == null) View.GONE else View.VISIBLE
        }
    }

    /** A list takes the height that the other views leave. */
    fun column(vararg views: View) = LinearLayout(context).apply {
        orientation = LinearLayout.VERTICAL
        for (view in views) {
            val (height, weight) = if (view is ListView) 0 to 1f else WRAP_CONTENT to 0f
            addView(view, LinearLayout.LayoutParams(MATCH_PARENT, height, weight))
        }
    }

    fun row(wide: View, narrow: View) = LinearLayout(context).apply {
        addView(wide, LinearLayout.LayoutParams(0, WRAP_CONTENT, 1f))
        addView(narrow)
    }

    /** `onTop` and `onBottom` are called while the user sees that end of the list. */
    fun <T> list(
        items: StateFlow<List<T>>,
        describe: (T) -> String,
        onTop: () -> Unit = {},
        onBottom: () -> Unit,
        onVisible: (rows: List<T>, hasFocus: Boolean) -> Unit = { _, _ -> },
        onClick: (T) -> Unit,
    ) = ListView(context).apply {
        var shown = emptyList<T>()
        val rows = ArrayAdapter<String>(context, android.R.layout.simple_list_item_1)
        adapter = rows
        on(items) { next ->
            // The top row stays in its place when older rows appear above it.
            val added = shown.firstOrNull()?.let(next::indexOf) ?: 0
            shown = next
            rows.clear()
            rows.addAll(next.map(describe))
            if (isStackFromBottom && added > 0) setSelection(firstVisiblePosition + added)
        }
        fun report() = onVisible(shown.drop(firstVisiblePosition).take(childCount), hasWindowFocus())
        val onFocus = OnWindowFocusChangeListener { report() }
        addOnAttachStateChangeListener(
            object : View.OnAttachStateChangeListener {
                override fun onViewAttachedToWindow(view: View) =
                    viewTreeObserver.addOnWindowFocusChangeListener(onFocus)

                override fun onViewDetachedFromWindow(view: View) =
                    viewTreeObserver.removeOnWindowFocusChangeListener(onFocus)
            },
        )
        setOnItemClickListener { _, _, index, _ -> onClick(shown[index]) }
        setOnScrollListener(
            object : AbsListView.OnScrollListener {
                override fun onScrollStateChanged(view: AbsListView?, state: Int) = Unit

                override fun onScroll(view: AbsListView?, first: Int, count: Int, total: Int) {
                    if (count == 0 || windowVisibility != View.VISIBLE) return
                    report()
                    if (first == 0) onTop()
                    if (first + count == total) onBottom()
                }
            },
        )
    }
}
