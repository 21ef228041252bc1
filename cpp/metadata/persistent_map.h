// An ordered map whose copies share structure. A copy costs one pointer. A change copies only the
// path to the changed key, and only while other copies share it. The ClusterImage uses it, of which
// a broker publishes one immutable version after another. It is an AVL tree. Other threads must not
// read a map while it changes, but they may read and destroy its copies.
#pragma once

#include <algorithm>
#include <cstddef>
#include <functional>
#include <memory>
#include <utility>
#include <vector>

#include "base/assert.h"
#include "metadata/unshare.h"

namespace pabal::metadata {

template <class Key, class Value, class Less = std::less<>>
class PersistentMap {
    struct Node;
    using NodePointer = std::shared_ptr<Node>;
    struct Node {
        std::pair<const Key, Value> entry;
        int height = 1;
        NodePointer left, right;
    };

public:
    class Iterator {
    public:
        using value_type = std::pair<const Key, Value>;
        using difference_type = std::ptrdiff_t;
        Iterator() = default;
        const value_type& operator*() const { return path_.back()->entry; }
        const value_type* operator->() const { return &path_.back()->entry; }
        Iterator& operator++() {
            const Node* node = path_.back();
            path_.pop_back();
            descend(node->right.get());
            return *this;
        }
        bool operator==(const Iterator& other) const {
            if (path_.empty() || other.path_.empty()) return path_.empty() == other.path_.empty();
            return path_.back() == other.path_.back();
        }

    private:
        friend class PersistentMap;
        void descend(const Node* node) {
            for (; node; node = node->left.get()) path_.push_back(node);
        }
        std::vector<const Node*> path_;  // The nodes still to be visited; the next one is last.
    };

    std::size_t size() const { return size_; }
    bool empty() const { return size_ == 0; }
    Iterator begin() const {
        Iterator iterator;
        iterator.descend(root_.get());
        return iterator;
    }
    Iterator end() const { return {}; }
    // Returns the first entry whose key is not less than `key`.
    template <class Lookup>
    Iterator lower_bound(const Lookup& key) const {
        Iterator iterator;
        for (const Node* node = root_.get(); node;) {
            if (less_(node->entry.first, key)) {
                node = node->right.get();
            } else {
                iterator.path_.push_back(node);
                node = node->left.get();
            }
        }
        return iterator;
    }

    // The result is valid until the map changes.
    template <class Lookup>
    const Value* find(const Lookup& key) const {
        for (const Node* node = root_.get(); node;) {
            if (less_(key, node->entry.first)) {
                node = node->left.get();
            } else if (less_(node->entry.first, key)) {
                node = node->right.get();
            } else {
                return &node->entry.second;
            }
        }
        return nullptr;
    }
    template <class Lookup>
    bool contains(const Lookup& key) const {
        return find(key) != nullptr;
    }

    // Calls `visit(key, old, now)` in the order of keys for the entries that may differ from those
    // of `before`; `old` or `now` is null where that map lacks the key. Skips the subtrees that
    // both maps share, so the cost grows with the changes since one was copied from the other.
    template <class Visit>
    void for_each_unshared(const PersistentMap& before, Visit visit) const {
        Iterator old = before.begin(), now = begin();
        while (old != end() || now != end()) {
            if (old == now) {
                // Without descending to the right.
                old.path_.pop_back();
                now.path_.pop_back();
                continue;
            }
            const bool had = old != end() && (now == end() || !less_(now->first, old->first));
            const bool has = now != end() && (old == end() || !less_(old->first, now->first));
            visit(has ? now->first : old->first, had ? &old->second : nullptr,
                  has ? &now->second : nullptr);
            if (had) ++old;
            if (has) ++now;
        }
    }

    // Returns the value for a change in place, which does not affect copies of the map; null if the
    // key is missing.
    template <class Lookup>
    Value* edit(const Lookup& key) {
        if (!find(key)) return nullptr;
        for (NodePointer* slot = &root_;;) {
            Node& node = unshare(*slot);
            if (less_(key, node.entry.first)) {
                slot = &node.left;
            } else if (less_(node.entry.first, key)) {
                slot = &node.right;
            } else {
                return &node.entry.second;
            }
        }
    }
    void insert_or_assign(Key key, Value value) { insert(root_, std::move(key), std::move(value)); }
    template <class Lookup>
    bool erase(const Lookup& key) {
        if (!find(key)) return false;
        remove(root_, key);
        --size_;
        return true;
    }
    void clear() {
        root_ = nullptr;
        size_ = 0;
    }

private:
    static int height(const NodePointer& node) { return node ? node->height : 0; }
    static void measure(Node& node) {
        node.height = 1 + std::max(height(node.left), height(node.right));
    }
    static void rotate_right(NodePointer& slot) {
        NodePointer top = std::move(slot);
        slot = std::move(top->left);
        unshare(slot);
        top->left = std::move(slot->right);
        measure(*top);
        slot->right = std::move(top);
        measure(*slot);
    }
    static void rotate_left(NodePointer& slot) {
        NodePointer top = std::move(slot);
        slot = std::move(top->right);
        unshare(slot);
        top->right = std::move(slot->left);
        measure(*top);
        slot->left = std::move(top);
        measure(*slot);
    }
    // `slot` must not be shared, and the heights of its subtrees may differ by at most two.
    static void balance(NodePointer& slot) {
        Node& node = *slot;
        int lean = height(node.left) - height(node.right);
        if (lean > 1) {
            unshare(node.left);
            if (height(node.left->left) < height(node.left->right)) {
                unshare(node.left->right);
                rotate_left(node.left);
            }
            rotate_right(slot);
        } else if (lean < -1) {
            unshare(node.right);
            if (height(node.right->right) < height(node.right->left)) {
                unshare(node.right->left);
                rotate_right(node.right);
            }
            rotate_left(slot);
        } else {
            measure(node);
        }
    }
    void insert(NodePointer& slot, Key&& key, Value&& value) {
        if (!slot) {
            slot = std::make_shared<Node>(
                Node{{std::move(key), std::move(value)}, 1, nullptr, nullptr});
            ++size_;
            return;
        }
        Node& node = unshare(slot);
        if (less_(key, node.entry.first)) {
            insert(node.left, std::move(key), std::move(value));
        } else if (less_(node.entry.first, key)) {
            insert(node.right, std::move(key), std::move(value));
        } else {
            node.entry.second = std::move(value);
            return;
        }
        balance(slot);
    }
    template <class Lookup>
    void remove(NodePointer& slot, const Lookup& key) {
        Node& node = unshare(slot);
        if (less_(key, node.entry.first)) {
            remove(node.left, key);
        } else if (less_(node.entry.first, key)) {
            remove(node.right, key);
        } else if (!node.left || !node.right) {
            NodePointer child = node.left ? std::move(node.left) : std::move(node.right);
            slot = std::move(child);
            return;
        } else {
            NodePointer right = std::move(node.right);
            NodePointer first = take_first(right);
            first->left = std::move(node.left);
            first->right = std::move(right);
            slot = std::move(first);
        }
        balance(slot);
    }
    // Unlinks and returns the leftmost node of `slot`, which is then not shared.
    static NodePointer take_first(NodePointer& slot) {
        Node& node = unshare(slot);
        if (!node.left) {
            NodePointer first = std::move(slot);
            slot = std::move(first->right);
            return first;
        }
        NodePointer first = take_first(node.left);
        balance(slot);
        return first;
    }

    NodePointer root_;
    std::size_t size_ = 0;
    [[no_unique_address]] Less less_;
};

}  // namespace pabal::metadata
